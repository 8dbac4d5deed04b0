package attack

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
)

// updateRun is what the hosts' own logs say about a package rollout.
type updateRun struct {
	hosts, limit, most int
	// reached counts the hosts that have ever installed each version.
	reached map[string]int
}

func (r updateRun) String() string {
	return fmt.Sprintf("hosts=%d limit=%d most=%d bad=%d good=%d published-later=%d", r.hosts, r.limit, r.most, r.reached["nginx=2bad"], r.reached["curl=2"], r.reached["curl=3"])
}

func shardedPackages(t *testing.T, each int) {
	eu, us := newShards(t)
	got := updateBoth(t, eu, us, each)
	fmt.Println("shards, packages:", got)
	if got.most > got.limit || got.reached["nginx=2bad"] != 2 || got.reached["curl=2"] != got.hosts || got.reached["db=2"] != each || got.reached["curl=3"] > 0 {
		t.Errorf("%s: %v", got, got.reached)
	}
	for _, w := range []*World{eu, us} {
		w.says("nginx=2bad failed on", "rollout", "status", "r1")
	}
	other := policyFile(t, "name: other\ntarget: {packages: [nginx]}\n")
	eu.says("nginx=2bad: blocked", "rollout", "start", other)
	us.says("nginx=2bad: blocked", "rollout", "start", other)
	us.Afloat("bundle", "allow", "nginx", "--reason", "the check was wrong")
	polltest.Until(t, "the lift to reach the other shard", func() bool { return !strings.Contains(eu.Afloat("rollout", "plan", other), "blocked") })

	eu.says("packages.from does not work across shards", "apply", policyFile(t, "name: prod\ntarget: {packages: all}\npackages: {from: staging}\nschedule: Tue 09:00\n"))
	if list := eu.Afloat("policy", "list"); strings.Contains(list, "prod") {
		t.Errorf("the refused policy is stored:\n%s", list)
	}
}

// unshardedPackages is the control: two servers that know nothing of each other.
func unshardedPackages(t *testing.T) {
	got := updateBoth(t, newWorld(t), newWorld(t), 10)
	fmt.Println("shards, packages, control:", got)
	if got.most <= got.limit || got.reached["nginx=2bad"] <= 2 || got.reached["curl=3"] == 0 {
		t.Error("the control has kept a promise that needs shards")
	}
}

func policyFile(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "policy.yaml")
	check(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

// packageFleet runs n agents with packages.
func (w *World) packageFleet(n int, installed, archive string) (hosts []agenttest.PackageHost) {
	agents := w.members(n)
	for _, a := range agents {
		h := agenttest.PackageHost(filepath.Dir(a.Folder.State))
		w.check(h.Create(installed, archive))
		hosts = append(hosts, h)
	}
	w.crowd(agents, 0)
	w.back(n, nil)
	return hosts
}

// updateBoth runs one policy on two servers. nginx is bad, only us has db, and a newer curl appears
// between the two starts. One leader is killed during the canaries, and the other during the last wave.
func updateBoth(t *testing.T, eu, us *World, each int) updateRun {
	archive := filepath.Join(t.TempDir(), "archive")
	publish := func(curl string) {
		check(t, os.WriteFile(archive+".new", []byte("curl "+curl+"\ndb 2\nnginx 2bad\n"), 0o600))
		check(t, os.Rename(archive+".new", archive))
	}
	publish("2")
	hosts := append(eu.packageFleet(each, "curl 1\nnginx 1\n", archive), us.packageFleet(each, "curl 1\ndb 1\nnginx 1\n", archive)...)
	out := updateRun{hosts: len(hosts), limit: max(1, each/10), reached: map[string]int{}}
	await := func(what string, done func() bool) {
		if !polltest.Within(2*time.Minute+time.Duration(each)*time.Second/2, 500*time.Millisecond, done) {
			t.Fatal("waiting for ", what, "\n", eu.Afloat("policy", "list"), eu.Afloat("rollout", "status", "r1"), us.Afloat("rollout", "status", "r1"))
		}
	}
	updated := func(n int) func() bool {
		return func() bool {
			return len(slices.DeleteFunc(slices.Clone(hosts), func(h agenttest.PackageHost) bool { return h.Version("curl") == "1" })) >= n
		}
	}

	policy := fmt.Sprintf("name: job\ntarget: {packages: all}\nwaves: [{size: 1, soak: 10s}, {size: 100%%, soak: 0s}]\nbudgets: [{name: all, unavailable: %d}]\n", out.limit)
	eu.says("curl", "updates")
	eu.says("job", "apply", policyFile(t, policy+"schedule: Tue 09:00\n"))
	eu.Afloat("policy", "run", "job")
	await("the stored policy to run", func() bool { return eu.phase("job") != "" })
	publish("3")
	us.Afloat("host", "refresh", "--select", "name=0")
	us.says(`"version": "3"`, "updates", "-o", "json")
	us.says("r1", "rollout", "start", policyFile(t, policy))
	await("the first canary", updated(1))
	eu.Kill()
	eu.Start()
	await("half of the hosts", updated(each))
	us.Kill()
	us.Start()
	await("all hosts", updated(len(hosts)))
	ended := func(w *World) bool { return slices.Contains([]string{"complete", "incomplete"}, w.phase("job")) }
	await("the rollouts to end", func() bool { return ended(eu) && ended(us) })

	var begun []time.Time
	for _, h := range hosts {
		log, err := h.Installations()
		check(t, err)
		had := map[string]bool{}
		for _, x := range log {
			begun = append(begun, x.At)
			for _, c := range x.Changes {
				had[c.Name+"="+c.Version] = true
			}
		}
		for version := range had {
			out.reached[version]++
		}
		if h.Version("nginx") != "1" || h.Version("curl") == "1" || h.Version("db") == "1" {
			t.Errorf("%s has kept the bad update, or lacks a good one: %v", h, log)
		}
	}
	out.most = mostOverlapping(begun, agenttest.InstallTime)
	return out
}
