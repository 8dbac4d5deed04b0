package build

import (
	"crypto/ed25519"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

const (
	renamedMember = `--- a/net/netfilter/xt_quota.c
+++ b/net/netfilter/xt_quota.c
@@ -16,3 +16,3 @@
 	spinlock_t	lock;
-	uint64_t	quota;
+	uint64_t	left;
 };
@@ -33,4 +33,4 @@
 	spin_lock_bh(&priv->lock);
-	if (priv->quota >= skb->len) {
-		priv->quota -= skb->len;
+	if (priv->left > skb->len) {
+		priv->left -= skb->len;
 		ret = !ret;
@@ -38,3 +38,3 @@
 		/* we do not allow even small packets from now on */
-		priv->quota = 0;
+		priv->left = 0;
 	}
@@ -57,3 +57,3 @@
 	spin_lock_init(&q->master->lock);
-	q->master->quota = q->quota;
+	q->master->left = q->quota;
 	return 0;
`
	wrappedOperation = `--- a/kernel/ksysfs.c
+++ b/kernel/ksysfs.c
@@ -185,3 +185,12 @@
 }
-KERNEL_ATTR_RW(rcu_normal);
+static ssize_t rcu_normal_checked(struct kobject *kobj, struct kobj_attribute *attr,
+				  const char *buf, size_t count)
+{
+	int v;
+
+	if (kstrtoint(buf, 0, &v) || v > 5)
+		return -ERANGE;
+	return rcu_normal_store(kobj, attr, buf, count);
+}
+static struct kobj_attribute rcu_normal_attr = __ATTR(rcu_normal, 0644, rcu_normal_show, rcu_normal_checked);
 #endif /* #ifndef CONFIG_TINY_RCU */
`
	repairedWrapper = `--- a/kernel/ksysfs.c
+++ b/kernel/ksysfs.c
@@ -190,3 +190,3 @@
 
-	if (kstrtoint(buf, 0, &v) || v > 5)
+	if (kstrtoint(buf, 0, &v) || v > 1)
 		return -ERANGE;
`
)

func TestRenamedMemberBuildsWithAWarning(t *testing.T) {
	out, err := Build(t.Context(), options(t, kittest.Open(t, testKernel), "renamed", Input{Name: "renamed.patch", Text: []byte(renamedMember)}))
	if err != nil {
		t.Fatal(err)
	}
	warns := func(r bundle.Risk) bool {
		return r.Kind == bundle.RiskStored && strings.Contains(r.Why, "renames quota to left")
	}
	if risks := out.Manifest.Evidence.Risks; !slices.ContainsFunc(risks, warns) {
		t.Errorf("no warning about the member among %v", risks)
	}
}

func TestBuildOnRepairsAWrappedOperation(t *testing.T) {
	k := kittest.Open(t, testKernel)
	first := options(t, k, "first", Input{Name: "wrap.patch", Text: []byte(wrappedOperation)})
	one, err := Build(t.Context(), first)
	if err != nil {
		t.Fatal(err)
	}
	second := options(t, k, "second", Input{Name: "repair.patch", Text: []byte(repairedWrapper)})
	if second.On, err = ReadEarlier(one.File, first.Key.Public().(ed25519.PublicKey)); err != nil {
		t.Fatal(err)
	}
	two, err := Build(t.Context(), second)
	if err != nil {
		t.Fatal(err)
	}
	if got := two.Manifest.Functions; len(got) != 1 || got[0].Name != "rcu_normal_store" {
		t.Errorf("the repair replaces %v, want rcu_normal_store", got)
	}
}
