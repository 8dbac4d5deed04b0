package control

import (
	"crypto/rand"
	"encoding/json"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// hear gives the lab the turn, after a post of another shard.
func (l *lab) hear(p plan.Packages) {
	p.Version = plan.PackagesVersion
	l.v.Beside(plan.Board{Own: "region=eu", Posted: 1, Others: []plan.Entry{{Shard: "region=us", Seq: 2, Seen: l.now, Post: plan.Post{Packages: &p}}}})
	l.turn()
}

func TestPostKeepsTheLatestBlocksWithinItsLimit(t *testing.T) {
	l := newPackageLab(t, 1)
	var old []plan.Verdict
	for range 3000 {
		old = append(old, plan.Verdict{Rank: 2, Reason: rand.Text(), Releases: []packages.Release{packages.ReleaseOf(rand.Text(), "1")}})
	}
	l.hear(plan.Packages{Verdicts: old})
	l.tick(time.Second)
	lifted := old[0].Releases[0]
	l.hear(plan.Packages{Verdicts: append(old, plan.Verdict{Rank: 3, Releases: []packages.Release{lifted}})})
	got := l.v.At(l.s, l.now).Post(false).Packages.Verdicts
	if data, err := json.Marshal(got); err != nil || len(data) > plan.MaxVerdictBytes || got[0].Releases[0] != lifted || state.BlockRank(got[0].Rank).Blocked() || len(l.s.BadTargets) != len(old)-1 {
		t.Errorf("%v: %d bytes for %d blocks, first %+v", err, len(data), len(l.s.BadTargets), got[0])
	}
	l.checkReplay()
}

func TestFleetVersionBringsItsDependenciesAndItsAge(t *testing.T) {
	l := newPackageLab(t, 1)
	l.pendingOn(l.ids, "linux=3")
	frozen := packages.Set{Platform: l.hosts["h1"].report.Updates.List.Platform,
		Packages: []packages.Package{{Name: "linux", Arch: "all", Version: "2"}}, Dependencies: []packages.Package{{Name: "image-2", Arch: "all", Version: "2"}}}
	l.hear(plan.Packages{Runs: []plan.Run{{Policy: "p", Target: "all", MinAge: 48 * time.Hour, Until: l.now.Add(time.Hour), Sets: []packages.Set{frozen}}}})
	got := l.s.Rollout(l.begin(updateAll + "packages: {minAge: 2d}")).Sets[0]
	if !slices.Equal(got.Entries(), frozen.Entries()) {
		t.Errorf("got %+v, want %+v", got, frozen)
	}
}

// Budgets within one shard need no turn, but two shards must not pick canaries at once.
func TestCanaryStartsOnlyInTheShardsTurn(t *testing.T) {
	l := newPackageLab(t, 2)
	l.begin("name: p\ntarget: {packages: all}\nbudgets: [{name: b, groupBy: env, unavailable: 2}]\n")
	other := plan.Entry{Shard: "env=test", Seen: l.now, Post: plan.Post{Packages: &plan.Packages{Version: plan.PackagesVersion}}}
	for want, seq := range []uint64{1, 3} {
		other.Seq = seq
		l.v.Beside(plan.Board{Own: "env=prod", Posted: 2, Others: []plan.Entry{other}})
		if l.turn(); len(l.installing()) != want {
			t.Errorf("after post %d, %v are installing", seq, l.installing())
		}
	}
}

func TestShardWithAShorterMinAgeDoesNotWaiveIt(t *testing.T) {
	other, l := newPackageLab(t, 1), newPackageLab(t, 1)
	other.pendingOn(other.ids, "linux=3")
	other.begin(updateAll)
	other.hear(plan.Packages{})
	posted := other.v.At(other.s, other.now).Post(false).Packages
	if len(posted.Runs) != 1 {
		t.Fatalf("posted %+v", posted)
	}
	l.hear(*posted)
	p, err := command.ParseStored(updateAll + "packages: {minAge: 2d}")
	if err != nil {
		t.Fatal(err)
	}
	for _, offer := range []string{"linux=3", "linux=4"} {
		l.pendingOn(l.ids, offer)
		if got := eligible.Of(l.s, l.v.Inventory, p, l.now).Sets; len(got) > 0 {
			t.Errorf("with %s on offer, the shard freezes %+v", offer, got)
		}
	}
}

// Adopting more blocks than the state keeps would evict the real ones.
func TestPostWithTooManyBlocksEvictsNone(t *testing.T) {
	l := newPackageLab(t, 1)
	l.hear(plan.Packages{Verdicts: []plan.Verdict{{Rank: 2, Releases: []packages.Release{"nginx=1"}}}})
	l.tick(time.Second)
	flood := plan.Verdict{Rank: 2}
	for i := range 10_000 {
		flood.Releases = append(flood.Releases, packages.ReleaseOf("app", strconv.Itoa(i)))
	}
	var read plan.Packages
	if data, err := json.Marshal(plan.Packages{Version: plan.PackagesVersion, Verdicts: []plan.Verdict{flood}}); err != nil || json.Unmarshal(data, &read) != nil {
		t.Fatal("cannot encode and decode the post:", err)
	}
	if l.hear(read); !l.s.UpdateBlocked("nginx=1") || read.Incomplete == "" {
		t.Errorf("nginx is blocked: %v; the post's fault: %q", l.s.UpdateBlocked("nginx=1"), read.Incomplete)
	}
	// A shard that has so many blocks posts no more than others accept.
	l.hear(plan.Packages{Verdicts: []plan.Verdict{{Rank: 2, Releases: flood.Releases[:6000]}}})
	var own plan.Packages
	if data, err := json.Marshal(l.v.At(l.s, l.now).Post(false).Packages); err != nil || json.Unmarshal(data, &own) != nil || len(own.Verdicts) == 0 {
		t.Errorf("the shard's own post is refused: %v %s", err, own.Incomplete)
	}
}
