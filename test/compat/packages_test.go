package compat

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

// The hosts of these tests are directories with the fake package manager of agenttest.PackageAgent.
// Package test/full has the same releases on real apt.

func (w *world) runPackageAgent(p programs, host string) (kill func()) {
	return w.run(p, "package-agent", host, "run", "--packages", "--verify-within=1s", "--proven-after=1s")
}

func (w *world) rollout(id string) (d api.RolloutDetail) {
	out, _ := w.command(w.server, "afloat", "rollout", "status", id, "-o", "json").Output() // the exit code repeats the state
	_ = json.Unmarshal(out, &d)                                                             // without an answer, the state is ""
	return d
}

func (w *world) untilRollout(id string, state api.RolloutState) {
	w.t.Helper()
	w.until(id+" to be "+string(state), func() bool { d := w.rollout(id); return d.State == state && d.Ended })
}

// has checks that a host has some packages, given as "NAME VERSION".
func (w *world) has(host string, want ...string) {
	w.t.Helper()
	got := strings.Split(string(w.read(host+"/var/lib/dpkg/status")), "\n")
	if len(missing(want, got)) > 0 {
		w.t.Errorf("%s has %q, want %q", host, got, want)
	}
}

// offers reports whether a rollout of a policy would install a version of a package.
func (w *world) offers(policy, name, version string) bool {
	out, _ := w.command(w.server, "afloat", "rollout", "plan", policy).Output() // it fails if there is nothing to install
	return strings.Contains(string(out), "\n  "+name+" "+version)
}

// TestPackageState continues from the state that each release left in the middle of two package
// rollouts: see testdata/generators/release_packages.txtar.
func TestPackageState(t *testing.T) {
	for _, release := range since(firstWithPackages) {
		agents := []string{"today"}
		if full() {
			agents = append(agents, release)
		}
		for _, age := range agents {
			agent := programsOf(t, age)
			t.Run(release+"/agents of "+age, func(t *testing.T) {
				t.Parallel()
				w := newWorld(t, today(t))
				w.unpack("packages-" + release + "/state.tgz")
				w.continuePackages(agent)
			})
		}
	}
}

// agedPolicies returns the release's list of policies as it must be now. web1 has been in the middle of its
// update since the fixture was made, so r3 is held until it returns. In a new fixture, r3 may still be running.
func (w *world) agedPolicies() string {
	const surelyStuckAfter = 2 * time.Hour // above the time limit of every step
	policies, running := string(w.read("said/policy")), regexp.MustCompile(`,\s*"state": ?"running"`)
	if !running.MatchString(policies) {
		return policies
	}
	if started := decode[api.RolloutDetail](w.t, w.read("said/r3")).Started; time.Since(started) < surelyStuckAfter {
		return running.ReplaceAllString(policies, "")
	}
	w.until("r3 to be held", func() bool { return w.rollout("r3").State == api.RolloutHeld })
	return running.ReplaceAllString(policies, `, "state": "held"`)
}

func (w *world) continuePackages(agent programs) {
	https, nats := free(w.t), free(w.t)
	w.serveAt(https, nats)
	w.prints(w.agedPolicies(), "policy", "list")
	for _, id := range []string{"r3", "r4"} { // the others retire as the fixture ages
		old, got := decode[api.RolloutDetail](w.t, w.read("said/"+id)), w.rollout(id)
		sets, err := json.Marshal(old.PackageSets)
		check(w.t, err)
		compattest.Whole(w.t, sets, got.PackageSets)
		if got.Name != old.Name || got.By != old.By || !got.Started.Equal(old.Started) || got.Ended {
			w.t.Errorf("rollout %s: got %+v, stored %+v", id, got, old)
		}
	}

	before := strings.Fields(string(w.read("said/addresses")))
	for _, host := range []string{"web1", "web2", "db1"} {
		identity := host + "/state/identity.json"
		w.write(identity, []byte(strings.NewReplacer(before[0], https, before[1], nats).Replace(string(w.read(identity)))))
		w.runPackageAgent(agent, host)
	}
	w.untilRollout("r4", api.RolloutReverted)
	w.has("db1", "nginx 1")
	w.untilRollout("r3", api.RolloutComplete)
	w.has("web1", "curl 2", "nginx 1", "openssl 2", "zlib 2")
	w.has("web2", "curl 2", "nginx 1", "openssl 2", "zlib 2")

	// web1 undoes a transaction that the release stored.
	w.afloat("rollout", "revert", "r3", "--reason", "test")
	w.untilRollout("r3", api.RolloutReverted)
	w.has("web1", "curl 2", "openssl 1", "zlib 1")
	w.has("web2", "curl 2", "openssl 1", "zlib 1")

	if w.offers("nginx.yaml", "nginx", "2bad") {
		w.t.Error("the set that r2 blocked is offered again")
	}
	w.afloat("bundle", "allow", "r2", "--reason", "control")
	w.until("the set to be offered once it is allowed", func() bool { return w.offers("nginx.yaml", "nginx", "2bad") })
}

// firstWithProof is the first release whose agent proves a fault by itself, so that one rollout blocks the update.
const firstWithProof = "e6623aac"

// TestMixedPackageRollouts installs and reverts packages with a server and an agent of different ages.
func TestMixedPackageRollouts(t *testing.T) {
	if !full() {
		t.Skip("builds earlier releases: make compat runs it")
	}
	for _, release := range since(firstWithPackages) {
		before, now := built(t, release), today(t)
		t.Run(release+"/agents first", func(t *testing.T) { newWorld(t, before).playPackages(now, before, false) })
		retries := !slices.Contains(since(firstWithProof), release)
		t.Run(release+"/server first", func(t *testing.T) { newWorld(t, now).playPackages(before, now, retries) })
	}
}

// playPackages runs rollouts with one agent. Another then reverts what the first has installed. retries is set if the server tries suspects again.
func (w *world) playPackages(agent, other programs, retries bool) {
	for name, text := range map[string]string{
		"h1/var/lib/dpkg/status": "curl 1\nnginx 1\nzlib 1\n",
		"h1/var/lib/apt/lists":   "curl 2 security\nnginx 2bad security\nzlib 2 security\n",
	} {
		check(w.t, os.MkdirAll(filepath.Dir(filepath.Join(w.dir, name)), 0o755))
		w.write(name, []byte(text))
	}
	w.serve()
	w.afloat("keygen", "-o", "pub")
	token := decode[api.CreatedToken](w.t, w.json("token", "create", "--mode", "act"))
	check(w.t, w.command(agent, "package-agent", "h1", "join", "--server", token.Server, "--token", token.Token, "--publisher-key", "pub.pub", "--name", "h1").Run())
	kill := w.runPackageAgent(agent, "h1")
	start := func(name, version string) {
		w.write("policy.yaml", []byte("name: "+name+"\ntarget: {packages: ["+name+"]}\nwaves: [{size: 100%, soak: 0s}]\n"))
		w.until(name+" to be pending", func() bool { return w.offers("policy.yaml", name, version) })
		w.afloat("rollout", "start", "policy.yaml")
	}

	start("curl", "2")
	w.untilRollout("r1", api.RolloutComplete)
	w.has("h1", "curl 2")
	w.afloat("rollout", "revert", "r1", "--reason", "test")
	w.untilRollout("r1", api.RolloutReverted)
	w.has("h1", "curl 1")

	start("zlib", "2")
	w.untilRollout("r2", api.RolloutComplete)

	start("nginx", "2bad")
	w.untilRollout("r3", api.RolloutReverted)
	w.has("h1", "nginx 1", "zlib 2")
	if code := w.rollout("r3").Code; code != string(reason.RuleUpdateUnhealthy) {
		w.t.Errorf("r3 was reverted with the code %q, want %q", code, reason.RuleUpdateUnhealthy)
	}
	if retries { // one failure only makes a suspect, and the second proves the fault
		start("nginx", "2bad")
		w.untilRollout("r4", api.RolloutReverted)
		w.has("h1", "nginx 1", "zlib 2")
	}
	if w.offers("policy.yaml", "nginx", "2bad") {
		w.t.Error("the broken version is offered again")
	}

	kill()
	w.runPackageAgent(other, "h1")
	w.afloat("rollout", "revert", "r2", "--reason", "test")
	w.untilRollout("r2", api.RolloutReverted)
	w.has("h1", "curl 1", "nginx 1", "zlib 1")
}
