package sim

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// shardsWithASuspect has the update app=1 on one host each of the first two shards. They fail in different ways,
// which proves nothing. start makes them install it.
func shardsWithASuspect(t *testing.T, job string, start func(*packageShards)) *packageShards {
	t.Helper()
	s := newPackageShards(t, job+regionBudget)
	s.repository.AddDefect(Defect{Name: "app", Version: "1", Hosts: "r0-0"})
	s.repository.AddDefect(Defect{Name: "app", Version: "1", Hosts: "r1-0", Log: "no configuration"})
	s.publish("app=1", "r[01]-0")
	start(s)
	s.want("app=1", 0, 2)
	for i, w := range s.worlds {
		if _, bad := w.state.BlockOf("app=1"); bad.Ruling == nil || bad.Ruling.NextTry() != verdict.NextRun {
			t.Fatalf("shard %d does not suspect the update: %+v", i, bad)
		}
	}
	return s
}

func TestShardsRetryASuspect(t *testing.T) {
	for name, tt := range map[string]struct {
		job   string
		start func(*packageShards)
		wait  time.Duration
	}{
		"weekly":     {weeklyJob, (*packageShards).week, 15 * oneDay},
		"continuous": {shardedJob + "schedule: continuous\n", func(s *packageShards) { s.pass(40 * time.Minute) }, 3 * time.Hour},
		"follow-up": {weeklyJob, func(s *packageShards) {
			s.pass(10 * time.Minute)
			for shard := range 2 {
				s.do(shard, state.Command{Verb: state.Start, Policy: "name: once\ntarget: {packages: [app]}\nwaves: [{size: 100%, soak: 10m}]\n" + regionBudget})
			}
			s.pass(40 * time.Minute)
		}, 3 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			s := shardsWithASuspect(t, tt.job, tt.start)
			s.repository.defects = nil
			s.pass(tt.wait)
			s.wantBlocked("app=1", false)
			s.want("app=1", 2, 2)
		})
	}
}

// The third shard has adopted the suspicion, and has never had a rollout with the update.
func TestShardRetriesAnAdoptedSuspect(t *testing.T) {
	s := shardsWithASuspect(t, weeklyJob, (*packageShards).week)
	s.publish("app=1", "r2-*")
	s.week()
	s.wantBlocked("app=1", false)
	s.want("app=1", hostsPerShard, hostsPerShard+2)
}

func TestShardsStopRetryingAFault(t *testing.T) {
	s := shardsWithASuspect(t, weeklyJob, (*packageShards).week)
	s.repository.AddDefect(Defect{Name: "app", Version: "1", Hosts: "r2-*"})
	s.publish("app=1", "r2-*")
	runs := func() (n int) {
		for _, w := range s.worlds {
			n += w.state.Begun
		}
		return n
	}
	for range verdict.MaxTries + 1 {
		s.week()
	}
	before := runs()
	s.week()
	s.wantBlocked("app=1", true)
	s.want("app=1", 0, 4)
	if runs() != before {
		t.Error("the shards still try the update")
	}
}

// A canary that no undo repairs holds its rollout, so no other shard may lose a host in the same way.
func TestShardsWaitForAHostThatStaysDown(t *testing.T) {
	s := newPackageShards(t, weeklyJob+regionBudget)
	s.repository.AddDefect(Defect{Name: "app", Version: "1", Hosts: "*", Lasting: true})
	s.publish("app=1", "*")
	s.week()
	s.want("app=1", 0, 1)
}
