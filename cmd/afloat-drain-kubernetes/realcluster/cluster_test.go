package realcluster

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

const (
	kubernetesVersion = "1.34"
	patience          = 5 * time.Minute // only a failing test waits this long
	kubeletNode       = "kubelet-credential"
)

// cluster is etcd, an API server, a controller manager and a scheduler. A goroutine stands in for the kubelets.
type cluster struct {
	bin, dir string
	admin    kubernetes.Interface
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// install returns the directory of the Kubernetes programs, and installs them on first use.
func install(t *testing.T) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	check(t, err)
	prefix := filepath.Join(cache, "afloat", "kubernetes-"+kubernetesVersion)
	done := filepath.Join(prefix, "installed")
	if _, err := os.Stat(done); err != nil {
		if _, err := exec.LookPath("micromamba"); err != nil {
			t.Fatal("micromamba is not on the PATH. This test uses it to install conda-forge's kubernetes-server and kubernetes-client. Install micromamba and run the test again.")
		}
		check(t, os.RemoveAll(prefix)) // left by an interrupted installation
		out, err := exec.Command("micromamba", "create", "-y", "-q", "-p", prefix, "--override-channels", "-c", "conda-forge",
			"kubernetes-server="+kubernetesVersion, "kubernetes-client="+kubernetesVersion).CombinedOutput()
		if err != nil {
			t.Fatalf("install Kubernetes with micromamba: %v\n%s", err, out)
		}
		check(t, os.WriteFile(done, nil, 0o644))
	}
	return filepath.Join(prefix, "bin")
}

func freePorts(t *testing.T, n int) []string {
	t.Helper()
	var ports []string
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		check(t, err)
		defer l.Close()
		_, port, err := net.SplitHostPort(l.Addr().String())
		check(t, err)
		ports = append(ports, port)
	}
	return ports
}

func startCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{bin: install(t), dir: t.TempDir()}
	ports := freePorts(t, 3)
	etcd, peer, api := "http://127.0.0.1:"+ports[0], "http://127.0.0.1:"+ports[1], "https://127.0.0.1:"+ports[2]
	c.writeCredentials(t, api)
	c.start(t, "etcd", "--data-dir", "etcd", "--listen-client-urls", etcd, "--advertise-client-urls", etcd,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)
	c.start(t, filepath.Join(c.bin, "kube-apiserver"), "--etcd-servers", etcd, "--bind-address", "127.0.0.1", "--advertise-address", "127.0.0.1",
		"--secure-port", ports[2], "--cert-dir", "certs", "--endpoint-reconciler-type", "none", "--service-cluster-ip-range", "10.96.0.0/24",
		"--token-auth-file", "tokens.csv", "--authorization-mode", "Node,RBAC", "--enable-admission-plugins", "NodeRestriction",
		"--disable-admission-plugins", "ServiceAccount,TaintNodesByCondition", "--service-account-issuer", api,
		"--service-account-key-file", "sa.key", "--service-account-signing-key-file", "sa.key")
	eventually(t, "the API server", func() bool {
		config, err := clientcmd.BuildConfigFromFlags("", c.kubeconfig("admin"))
		if err != nil {
			return false // the server has not written its certificate yet
		}
		config.QPS = -1
		if c.admin, err = kubernetes.NewForConfig(config); err != nil {
			return false
		}
		return c.admin.Discovery().RESTClient().Get().AbsPath("/readyz").Do(t.Context()).Error() == nil
	})
	common := []string{"--kubeconfig", c.kubeconfig("admin"), "--secure-port", "0", "--leader-elect=false"}
	c.start(t, filepath.Join(c.bin, "kube-scheduler"), common...)
	// Without the namespace controller a deleted namespace keeps its pods, and without the
	// node lifecycle controller a Ready condition stays as the test sets it.
	c.start(t, filepath.Join(c.bin, "kube-controller-manager"), append(common, "--controllers", "disruption,replicaset,daemonset")...)
	stopped := make(chan struct{})
	go func() { defer close(stopped); c.kubelets(t.Context()) }()
	t.Cleanup(func() { <-stopped })
	manifest, err := os.ReadFile("../../../packaging/kubernetes/rbac.yaml")
	check(t, err)
	c.kubectl(t, string(manifest), "apply", "-f", "-")
	return c
}

func (c *cluster) kubeconfig(user string) string { return filepath.Join(c.dir, user+".kubeconfig") }

func (c *cluster) writeCredentials(t *testing.T, api string) {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	check(t, err)
	check(t, os.WriteFile(filepath.Join(c.dir, "sa.key"), pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}), 0o600))
	var tokens strings.Builder
	for user, identity := range map[string]string{"admin": "admin,1,system:masters", "afloat": "afloat-drain,2", "kubelet": "system:node:" + kubeletNode + ",3,system:nodes"} {
		token := rand.Text()
		fmt.Fprintf(&tokens, "%s,%s\n", token, identity)
		check(t, os.WriteFile(c.kubeconfig(user), fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "Config", "current-context": "c",
"contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}], "users": [{"name": "u", "user": {"token": %q}}],
"clusters": [{"name": "c", "cluster": {"server": %q, "certificate-authority": "certs/apiserver.crt"}}]}`, token, api), 0o600))
	}
	check(t, os.WriteFile(filepath.Join(c.dir, "tokens.csv"), []byte(tokens.String()), 0o600))
}

// start runs a program until the test ends. A failed test shows the end of its log.
func (c *cluster) start(t *testing.T, program string, args ...string) {
	t.Helper()
	var log output
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = c.dir, &log, &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if text := log.String(); t.Failed() {
			t.Logf("%s:\n%s", filepath.Base(program), text[max(0, len(text)-1000):])
		}
	})
}

func (c *cluster) kubectl(t *testing.T, stdin string, args ...string) {
	t.Helper()
	cmd := exec.Command(filepath.Join(c.bin, "kubectl"), append([]string{"--kubeconfig", c.kubeconfig("admin"), "--cache-dir", filepath.Join(c.dir, "cache")}, args...)...)
	cmd.Stdin = strings.NewReader(stdin)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("kubectl %v: %v\n%s", args, err, out)
	}
}

// kubelets makes scheduled pods ready and removes terminating ones. The next round repeats a failed call.
func (c *cluster) kubelets(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(300 * time.Millisecond) {
		list, err := c.admin.CoreV1().Pods(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
		if err != nil {
			continue
		}
		for _, pod := range list.Items {
			pods := c.admin.CoreV1().Pods(pod.Namespace)
			switch {
			case pod.DeletionTimestamp != nil:
				_ = pods.Delete(ctx, pod.Name, *metav1.NewDeleteOptions(0))
			case pod.Spec.NodeName != "" && pod.Status.Phase == corev1.PodPending:
				pod.Status.Phase = corev1.PodRunning
				pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
				_, _ = pods.UpdateStatus(ctx, &pod, metav1.UpdateOptions{})
			}
		}
	}
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !done(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}
