package control

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
)

// Decide is one turn: what follows from what is known at now. It changes
// only the index; the caller appends the record, applies it, and asks again until the
// record is empty. Crashes come before verdicts and verdicts before
// admissions, so nobody is admitted on evidence that was there to be seen.
func Decide(s *state.State, v *index.View, now time.Time) state.Record {
	t := newTurn(s, v, now)
	for _, stage := range stages {
		if !t.faults.Begin(stage.name) {
			continue
		}
		if stage.run(t); !t.rec.Empty() {
			break
		}
	}
	if t.rec.Cut() && t.Index.Given == t.rec.Seq {
		t.Index.Given++ // the planners admitted hosts that the record does not tell: they begin anew
	}
	return t.rec
}

// stages are the steps of a turn, in order. A hold for an internal error names the stage.
var stages = []struct {
	name string
	run  func(*turn)
}{
	{"reading reports", (*turn).ingest},
	{"counting offline hosts", (*turn).silence},
	{"counting unfinished reboots", (*turn).absences},
	{"failing lost hosts", (*turn).losses},
	{"removing revoked hosts", (*turn).forgets},
	{"blocking updates", (*turn).blockUpdates},
	{"following other shards", (*turn).followShards},
	{"reviewing blocks", (*turn).reviewBlocks},
	{"testing symptoms", (*turn).inquire},
	{"clearing recovered hosts", (*turn).clearRecovered},
	{"clearing suspects", (*turn).clearSuspects},
	{"unblocking wrong suspects", (*turn).acquit},
	{"following hints", (*turn).followHints},
	{"evaluating the gate", (*turn).verdicts},
	{"reverting hosts", (*turn).unwind},
	{"recalling orders", (*turn).recall},
	{"testing updates", (*turn).canaries},
	{"advancing waves", (*turn).waves},
	{"proving updates", (*turn).countProofs},
	{"storing results", (*turn).results},
	{"scheduling reboots", (*turn).startReboots},
	{"admitting hosts", (*turn).admit},
	{"archiving rollouts", (*turn).retires},
}

type turn struct {
	*index.Moment
	faults   *index.Faults
	rec      state.Record
	hosts    int // in the record
	judge    Judge
	troubles map[string]*troubles // see troublesOf
}

func newTurn(s *state.State, v *index.View, now time.Time) *turn {
	m := v.At(s, now)
	return &turn{Moment: m, faults: &v.Faults, rec: s.NextRecord(now), judge: Judge{Moment: m}}
}

// maxHosts and maxCrashes bound the work of one turn; how long its record may be is for state to say.
const (
	maxHosts   = 6000
	maxCrashes = 200
)

func (t *turn) full() bool { return t.hosts >= maxHosts }

// move puts a host into the record.
func (t *turn) move(seen *inventory.HostStatus, m state.Move) {
	t.hosts++
	m.Reason = state.Clip(m.Reason, state.MaxSaid)
	m.Restarts = restartsOf(t.State.Decided(seen.ID), &seen.Report, &m)
	m.Seen = seenOf(t.State.Decided(seen.ID), &seen.Report, &m)
	m.NotRun = t.notRunBy(seen, &m)
	i := slices.IndexFunc(t.rec.Moves, m.Like)
	if i < 0 {
		i, t.rec.Moves = len(t.rec.Moves), append(t.rec.Moves, m)
	}
	t.rec.Moves[i].Hosts = append(t.rec.Moves[i].Hosts, seen.ID)
	if m.To == rollout.Soaking {
		t.rec.Moves[i].Boots = append(t.rec.Moves[i].Boots, state.BootSum(seen.Report.Boot))
	}
}

func (t *turn) change(r *rollout.Rollout, c rollout.Change) {
	c.Reason, c.Hold.Text = state.Clip(c.Reason, state.MaxSaid), state.Clip(c.Hold.Text, state.MaxSaid)
	change := state.Change{Rollout: r.ID, Change: c, Local: t.bindsOwnHosts(r, c)}
	if c.Phase.Ending() {
		change.Scope = tally.ScopeOf(t.State, t.Inventory, r, rollout.MaxListed, t.Now)
	}
	if c.Phase == rollout.PhaseComplete && r.Phase != c.Phase {
		change.Summary = r.Summary()
	}
	if c.Phase == rollout.PhaseReverting {
		change.Cleared, change.Unproven = t.cleared(r), t.unproven(r, c)
	}
	t.rec.Changes = append(t.rec.Changes, change)
}
