package full

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/lab"
)

// updateBench installs Debian's update of nginx in several ways. The benchmarks print times, and assert none.
type updateBench struct {
	*archive
	update debianUpdate
}

func newUpdateBench(t *testing.T, hosts int, settle time.Duration) *updateBench {
	t.Helper()
	f := containers(t, hosts, append(packagesFlags, "--agent-flag=--settle-for="+settle.String(), "--agent-flag=--log=debug", "--install=python3-apt")...) // Python is for Ansible's modules
	f.addSiteCheck()
	u := f.downloadUpdate("nginx")
	return &updateBench{archive: f.newArchive(u.newFiles...), update: u}
}

// reset installs the old versions and empties the download caches. It stops the agents, which would
// slow the other side by listing the updates after each installation.
func (b *updateBench) reset() {
	b.everywhere("systemctl stop afloat-agent\nrm -rf /var/lib/afloat/packages")
	b.install(b.update.oldFiles...)
	b.must(b.Proxy().WaitAllUp(b.Context()))
}

// startAgents returns once the agents have reported the update and finished starting.
func (b *updateBench) startAgents() {
	b.everywhere("systemctl start afloat-agent")
	b.awaitUpdate("nginx")
	time.Sleep(time.Second)
}

// timed returns how long update takes, and checks that it has updated the hosts.
func (b *updateBench) timed(update func(), hosts ...*lab.Host) time.Duration {
	start := time.Now()
	update()
	took := time.Since(start)
	b.hasVersions(b.update, b.update.newVersions, hosts...)
	return took
}

func (b *updateBench) rollOut(name, limits string) {
	b.afloat("rollout", "watch", b.rollWithin(name, limits), "--timeout", "5m")
}

// countFromEnv returns the positive number in an environment variable.
func countFromEnv(t *testing.T, name, byDefault string) int {
	t.Helper()
	n, err := strconv.Atoi(cmp.Or(os.Getenv(name), byDefault))
	if err != nil || n < 1 {
		t.Fatalf("%s is %q: expected a positive number", name, os.Getenv(name))
	}
	return n
}

// printRatio prints the medians of both sides, and their ratio.
func printRatio(name, peer string, ours, theirs []time.Duration) {
	median := func(d []time.Duration) float64 {
		slices.Sort(d)
		return (d[len(d)/2] + d[(len(d)-1)/2]).Seconds() / 2
	}
	fmt.Printf("bench packages_%s_afloat %.2f s\n", name, median(ours))
	fmt.Printf("bench packages_%s_%s %.2f s\n", name, peer, median(theirs))
	fmt.Printf("bench packages_%s_vs_%s %.2f x\n", name, peer, median(ours)/median(theirs))
}

// TestBenchPackagesRollout updates AFLOAT_HOSTS hosts, a quarter at a time, without settling time.
func TestBenchPackagesRollout(t *testing.T) { compareRollouts(t, "rollout", 0) }

// TestBenchPackagesSettling is the same with the agent's default settling time, for which the peers wait too.
func TestBenchPackagesSettling(t *testing.T) { compareRollouts(t, "settling", 10*time.Second) }

// compareRollouts times afloat and the peers in AFLOAT_PEERS by turns, AFLOAT_ROUNDS times.
// Each round has its own lab, so that the update is not proven yet.
func compareRollouts(t *testing.T, name string, settle time.Duration) {
	onlyInASuite(t)
	peers := strings.Split(cmp.Or(os.Getenv("AFLOAT_PEERS"), "bare,ansible"), ",")
	times := map[string][]time.Duration{}
	for round := range countFromEnv(t, "AFLOAT_ROUNDS", "1") {
		t.Run(strconv.Itoa(round+1), func(t *testing.T) {
			b := newUpdateBench(t, countFromEnv(t, "AFLOAT_HOSTS", "20"), settle)
			ways := map[string]func(){"bare": func() { b.rollOutBare(settle) }, "ansible": func() { b.playbook(b.update.names, settle) }}
			for _, peer := range peers {
				if ways[peer] == nil {
					t.Fatalf("AFLOAT_PEERS names %q: expected bare or ansible", peer)
				}
				b.reset()
				times[peer] = append(times[peer], b.accounted(name+"_"+peer, ways[peer]))
			}
			b.reset()
			b.startAgents()
			began := time.Now()
			took := b.accounted(name+"_afloat", func() { b.rollOut("bench", "unavailable: 25%") })
			times["afloat"] = append(times["afloat"], took)
			b.printSteps(name, took)
			b.printPrograms(name, began)
		})
	}
	if t.Failed() {
		return
	}
	for _, peer := range peers {
		printRatio(name, peer, times["afloat"], times[peer])
	}
}

func (b *updateBench) batchSize() int { return max(1, len(b.Hosts())/4) }

// rollOutBare installs the update and runs the playbook's checks on one canary, and then on a quarter of the
// hosts at a time. It does not drain, save the old versions or compare the hosts. nginx's package restarts it.
func (b *updateBench) rollOutBare(settle time.Duration) {
	script := fmt.Sprintf("%s && sleep %.0f && systemctl is-system-running && /etc/afloat/checks.d/site", b.bareInstall(), settle.Seconds())
	b.inBatches(b.Hosts(), func(*lab.Host) string { return script })
}

func (b *updateBench) bareInstall() string {
	return "DEBIAN_FRONTEND=noninteractive apt-get install -qy " + strings.Join(b.update.names, " ")
}

// inBatches runs a script on the first host, and then on a quarter of the hosts at a time.
func (b *updateBench) inBatches(hosts []*lab.Host, script func(*lab.Host) string) {
	b.script(hosts[0], script(hosts[0]))
	slots := make(chan struct{}, b.batchSize())
	var running sync.WaitGroup
	for _, h := range hosts[1:] {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			if _, err := h.Script(b.Context(), script(h)); err != nil {
				b.Error(err)
			}
		})
	}
	running.Wait()
}

// TestBenchPackagesDrain compares one host's time out of rotation with a bare installation and restart.
func TestBenchPackagesDrain(t *testing.T) {
	onlyInASuite(t)
	t.Run("tiny index", func(t *testing.T) { newUpdateBench(t, 3, 0).compareDrain("drained_tiny_index") })
	t.Run("Debian's index", func(t *testing.T) {
		b := newUpdateBench(t, 3, 0)
		b.addDebianIndex()
		b.compareDrain("drained")
	})
}

// addDebianIndex gives the hosts package lists of a realistic size, on which apt's speed depends:
// all that this machine is offered, except what the hosts have installed.
func (b *updateBench) addDebianIndex() {
	installed := strings.Split(b.script(b.Hosts()[0], `dpkg-query --show --showformat 'Package: ${Package}\n'`), "\n")
	stanzas := slices.DeleteFunc(strings.Split(b.local("", "apt-cache", "dumpavail"), "\n\n"), func(stanza string) bool {
		first, _, _ := strings.Cut(stanza, "\n")
		return slices.Contains(installed, first)
	})
	files := maps.Clone(*b.files.Load())
	files["/debian/Packages"] = []byte(strings.Join(stanzas, "\n\n") + "\n")
	files["/debian/Release"] = fmt.Appendf(nil, "Date: Wed, 01 Jan 2020 00:00:00 UTC\nSHA256:\n %x %d Packages\n", sha256.Sum256(files["/debian/Packages"]), len(files["/debian/Packages"]))
	b.files.Store(&files)
	b.everywhere("echo 'deb [trusted=yes lang=none] " + b.url + " debian/' >/etc/apt/sources.list.d/debian.list")
	fmt.Printf("bench packages_index %d packages\n", len(stanzas))
}

func (b *updateBench) compareDrain(name string) {
	var bare, afloat []time.Duration
	b.reset()
	for _, h := range b.Hosts() {
		bare = append(bare, b.timed(func() {
			b.script(h, b.bareInstall()+"\nsystemctl restart nginx")
		}, h))
	}
	b.reset()
	b.startAgents()
	for _, h := range b.Hosts() {
		afloat = append(afloat, b.timeOutOfRotation(func() { b.rollOut(h.Name, "unavailable: 100%\nselect: name="+h.Name) }))
		b.hasVersions(b.update, b.update.newVersions, h)
	}
	printRatio(name, "bare", afloat, bare)
}

// timeOutOfRotation returns for how long HAProxy sends hosts no requests while do runs, summed over the hosts.
func (f *fleet) timeOutOfRotation(do func()) (out time.Duration) {
	ctx, stop := context.WithCancel(f.Context())
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer stop()
	watcher.Go(func() {
		last := time.Now()
		for range wait.Ticks(ctx, 10*time.Millisecond) {
			backends, err := f.Proxy().Backends(f.Context())
			if err != nil {
				f.Error(err)
				return
			}
			now := time.Now()
			for _, b := range backends {
				if !strings.HasPrefix(b.Status, "UP") {
					out += now.Sub(last)
				}
			}
			last = now
		}
	})
	do()
	return // the deferred calls wait for the last sample
}

// playbook updates packages with Ansible, which waits for settle after the restarts of each batch.
func (f *fleet) playbook(names []string, settle time.Duration) {
	f.Helper()
	afloat, err := filepath.Abs("../../bin/afloat")
	if err != nil {
		f.Fatal(err)
	}
	var inventory string
	for _, h := range f.Hosts() {
		inventory += h.Name + ","
	}
	variables := fmt.Sprintf("haproxy=%s names=%s settle=%.0f", f.Proxy().Socket(), strings.Join(names, ","), settle.Seconds())
	f.local("testdata/ansible", "env", "AFLOAT="+afloat, "ANSIBLE_HOME="+f.TempDir(), "ANSIBLE_PIPELINING=true", "LC_ALL=C.UTF-8", "PYTHONDONTWRITEBYTECODE=1",
		"ansible-playbook", "--forks", strconv.Itoa(len(f.Hosts())), "--inventory", inventory, "--extra-vars", variables, "update.yml")
}
