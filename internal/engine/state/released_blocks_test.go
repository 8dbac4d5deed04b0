package state

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func TestReleasedBlocksWithoutProofGetAnotherTry(t *testing.T) {
	const release, byClaims = packages.Release("nginx=2"), "nginx=2 failed on h1, h2: nginx.service failed"
	for name, c := range map[string]struct {
		bad   Bad
		codes [2]reason.Code
		down  bool
		want  bool
	}{
		"two culprits":      {bad: Bad{Reason: byClaims}, codes: [2]reason.Code{reason.PackageUnhealthy, reason.PackageInstallFailed}},
		"one only suspects": {bad: Bad{Reason: byClaims}, codes: [2]reason.Code{reason.PackageUnhealthy, reason.PackageSuspected}, want: true},
		"undo did not help": {bad: Bad{Reason: byClaims}, codes: [2]reason.Code{reason.PackageUnhealthy, reason.PackageUnhealthy}, down: true, want: true},
		"cannot search":     {bad: Bad{Reason: "h1, h2 failed a health check after the update: x", Presumed: true}, want: true},
		"an operator":       {bad: Bad{Reason: "by ann: it failed on h1"}, codes: [2]reason.Code{reason.PackageSuspected, reason.PackageSuspected}},
		"crashes":           {bad: Bad{Reason: "2 of 5 hosts crashed", Presumed: true}, codes: [2]reason.Code{reason.PackageSuspected}},
	} {
		t.Run(name, func(t *testing.T) {
			s, at, hosts := New(), time.Unix(1e9, 0), []fleet.HostID{"h1", "h2"}
			c.bad.Rollout, c.bad.At = "r1", at
			s.BadTargets[UpdateKey(release)], s.rollouts["r1"] = c.bad, &rollout.Rollout{ID: "r1"}
			s.Updates.edit(release, at).Claimants = hosts
			for i, id := range hosts {
				s.host(id).Rejected = []Rejection{{Release: release, Rollout: "r1", Code: c.codes[i], Tries: 1}}
			}
			if c.down {
				s.rollouts["r1"].Down = []gate.Failure{{Host: "h2"}}
			}
			if err := s.Apply(Record{Seq: 1, At: at.Add(time.Hour), Version: RecordVersion, Updates: s.UnprovenBlocks()}); err != nil {
				t.Fatal(err)
			}
			next := &rollout.Rollout{ID: "r2", Started: at.Add(2 * time.Hour), Policy: &policy.Policy{}}
			if got := s.OnRetry(next, release); got != c.want || !s.UpdateBlocked(release) || len(s.UnprovenBlocks()) > 0 {
				t.Errorf("the next run tries it: %v, want %v; the block is %+v", got, c.want, s.BadTargets)
			}
		})
	}
}
