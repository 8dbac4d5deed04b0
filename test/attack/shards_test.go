package attack

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/server/store"
	"github.com/afloat-project/afloat/internal/server/store/natstest"
)

// newShards are two servers on one cluster, each a shard with an account of its own.
func newShards(t *testing.T) (eu, us *World) {
	dir := t.TempDir()
	_, err := store.WriteAccounts(dir, []string{"eu", "us", "shards"})
	check(t, err)
	accounts, err := os.ReadFile(filepath.Join(dir, store.AccountsFile))
	check(t, err)
	user, err := nats.NkeyOptionFromSeed(filepath.Join(dir, "shards.creds"))
	check(t, err)
	nodes := natstest.StartNodesWith(t, 3, "accounts {\n"+string(accounts)+"}\n", user)
	start := func(name string) *World {
		return newWorldOn(t, func(string) {}, "--nats", strings.Join(nodes.URLs(), ","), "--nats-creds", filepath.Join(dir, name+".creds"),
			"--shard", "region="+name, "--shard-creds", filepath.Join(dir, "shards.creds"))
	}
	eu, us = start("eu"), start("us")
	us.trust(eu)
	eu.says("shard region=us", "status")
	return eu, us
}

// trust has a world's hosts go by the publisher of another.
func (w *World) trust(other *World) {
	w.Key = other.Key
	w.check(os.Remove(w.publisher()))
	w.check(os.Link(other.publisher(), w.publisher()))
}

// says waits until a command prints something.
func (w *World) says(want string, args ...string) {
	w.t.Helper()
	out := ""
	if !polltest.Within(time.Minute, polltest.Interval, func() bool { out = w.Afloat(args...); return strings.Contains(out, want) }) {
		w.t.Fatalf("afloat %v does not say %q:\n%s", args, want, out)
	}
}

// TestShards has real agents under two leaders keep one budget, one stop and one withdrawal.
// AFLOAT_SHARDS says how many hosts each shard has, and adds a package rollout, which takes minutes.
func TestShards(t *testing.T) {
	if testing.Short() {
		t.Skip("runs five servers")
	}
	each, _ := strconv.Atoi(os.Getenv("AFLOAT_SHARDS"))
	t.Run("live", func(t *testing.T) { shardedLivePatches(t, max(each, 3)) })
	if each > 0 {
		t.Run("packages", func(t *testing.T) { shardedPackages(t, max(each, 3)) })
		t.Run("control", unshardedPackages)
	}
}

func shardedLivePatches(t *testing.T, each int) {
	eu, us := newShards(t)
	agents := append(eu.fleet(each), us.fleet(each)...)
	limit := max(1, each/10)
	budget := fmt.Sprintf("waves: [{size: 100%%, soak: 0s}]\nbudgets: [{name: all, unavailable: %d", limit)
	atOnce := func(name, policy string, meanwhile func()) int {
		for _, w := range []*World{eu, us} {
			w.Bundle(name, agenttest.Module{Transition: transition})
		}
		eu.Policy(name, policy)
		us.Policy(name, policy)
		meanwhile()
		if !polltest.Within(5*time.Minute, polltest.Interval, func() bool { return eu.phase(name) == "complete" && us.phase(name) == "complete" }) {
			t.Fatal(eu.Afloat("rollout", "list"), us.Afloat("rollout", "list"))
		}
		return mostAtOnce(t, agents, name)
	}
	control := atOnce("apart", budget+", groupBy: region}]", func() {})
	most := atOnce("together", budget+"}]", func() {
		polltest.Until(us.t, "a host to have it", func() bool {
			return slices.ContainsFunc(agents[each:], func(a *Agent) bool { return a.Runs(t) == "together" })
		})
		us.Kill()
		us.Start()
	})
	fmt.Printf("shards: hosts=%d limit=%d most=%d control=%d\n", len(agents), limit, most, control)
	if most > limit || control <= limit {
		t.Error("the budget was broken, or the control has kept it")
	}
	eu.checkHistory("r2", each)
	us.checkHistory("r2", each)

	eu.says("emergency stop is on", "stop", "--all", "--reason", "a drill")
	us.says("a drill", "status", "-o", "wide")
	us.says("emergency stop is lifted", "resume", "--all")
	polltest.Until(eu.t, "the resume", func() bool { var s api.Status; return eu.Get(api.PathStatus, nil, &s) == nil && s.Stopped == "" })

	eu.Afloat("bundle", "withdraw", "together", "--reason", "it leaks")
	polltest.Until(us.t, "the other shard to take it off", func() bool { return agents[each].Runs(t) == "apart" })
	polltest.Until(eu.t, "the rollout to be back", func() bool { return eu.phase("together") == "reverted" })

	eu.says("it was online within", "cluster", "forget", "region=us", "--reason", "too early")
	us.Kill()
	eu.Bundle("later", agenttest.Module{})
	eu.Policy("later", budget+", warm: 1s}]")
	eu.says("shard region=us is offline", "explain", "host", "0")
	eu.says("forgot shard", "cluster", "forget", "region=us", "--reason", "closed")
	polltest.Until(eu.t, "the rollout to go on", func() bool { return agents[0].Runs(t) == "later" })
	us.says("belongs to shard region=us", us.args[:slices.Index(us.args, "--shard")]...)
}

// checkHistory waits until a shard has one change of a rollout on record for each of its own hosts, and no other.
func (w *World) checkHistory(rollout string, hosts int) {
	var changed map[string]bool
	var entries int
	polltest.Within(time.Minute, 500*time.Millisecond, func() bool {
		changed, entries = map[string]bool{}, 0
		for entry, err := range api.NewSocketClient(filepath.Join(w.Dir, "s")).History(w.t.Context(), api.HistoryQuery{Rollout: rollout}) {
			w.check(err)
			changed[entry.Host] = true
			entries++
		}
		return len(changed) >= hosts
	})
	if len(changed) != hosts || entries != hosts {
		w.t.Errorf("the history of %s has %d entries for %d hosts, want one for each of %d", rollout, entries, len(changed), hosts)
	}
}

const transition = 1500 * time.Millisecond

// mostAtOnce is how many kernels were in the transition to a live patch at one time, by their own records.
func mostAtOnce(t *testing.T, agents []*Agent, name string) int {
	var begun []time.Time
	for _, a := range agents {
		loads, err := a.Kernel.Loads()
		check(t, err)
		for _, l := range loads {
			if agenttest.PatchOf(l.Module) == name {
				begun = append(begun, l.At)
			}
		}
	}
	if len(begun) != len(agents) {
		t.Errorf("%d loads of %s on %d hosts", len(begun), name, len(agents))
	}
	return mostOverlapping(begun, transition)
}

// mostOverlapping returns how many periods of one length overlap at most.
func mostOverlapping(begun []time.Time, length time.Duration) (most int) {
	slices.SortFunc(begun, time.Time.Compare)
	for i, at := range begun {
		end, _ := slices.BinarySearchFunc(begun, at.Add(length), time.Time.Compare)
		most = max(most, end-i)
	}
	return most
}
