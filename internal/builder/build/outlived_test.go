package build

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// armedToo sets a member also for timers that are never queued, and trusts it.
const armedToo = `--- a/kernel/time/posix-timers.c
+++ b/kernel/time/posix-timers.c
@@ -686,12 +686,8 @@
 	if (iv) {
 		cur_setting->it_interval = ktime_to_timespec64(iv);
 	} else if (!timr->it_active) {
-		/*
-		 * SIGEV_NONE oneshot timers are never queued. Check them
-		 * below.
-		 */
-		if (!sig_none)
-			return;
+		/* Nothing to update for a disarmed timer */
+		return;
 	}
 
 	now = kc->clock_get_ktime(timr->it_clock);
@@ -901,7 +897,15 @@
 	sigev_none = timr->it_sigev_notify == SIGEV_NONE;
 
 	kc->timer_arm(timr, expires, flags & TIMER_ABSTIME, sigev_none);
-	timr->it_active = !sigev_none;
+	/*
+	 * SIGEV_NONE timers are not queued, but mark them armed
+	 * so that common_timer_get() can tell them apart from
+	 * disarmed timers. An expired SIGEV_NONE timer stays
+	 * armed, which is harmless: common_timer_get() reports
+	 * zero remaining time for it and it never reaches the
+	 * signal delivery code.
+	 */
+	timr->it_active = 1;
 	return 0;
 }
 
`

// What is stored may mean something else to the new code: only a person can tell, and must be told where to look.
func TestStoredIsARisk(t *testing.T) {
	k := kittest.Open(t, testKernel)
	for name, in := range map[string]Input{"common_timer_set": {Name: "timers.patch", Text: []byte(armedToo)}, "": example(t, "proc-version.patch")} {
		out, err := Build(t.Context(), options(t, k, "stored", in))
		if err != nil {
			t.Fatal(err)
		}
		var got strings.Builder
		for _, r := range out.Manifest.Evidence.Risks {
			if r.Kind == bundle.RiskStored && strings.Contains(r.Why, "it_active") {
				got.WriteString(strings.TrimPrefix(r.Function, "vmlinux:"))
			}
		}
		if got.String() != name {
			t.Errorf("%s: risks %v", in.Name, out.Manifest.Evidence.Risks)
		}
	}
}
