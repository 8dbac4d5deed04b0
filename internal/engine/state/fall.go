package state

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// relapse is how many boots that nobody explained, within a day, are more than
// an owner's work on a host.
const relapse = 3

// applyFall counts a host that was gone, and nobody knows why: in the rollouts
// that it may say something about, or as what is usual in this fleet. now is in Unix seconds.
func (s *State) applyFall(h *Host, c CrashEvent, now int64) error {
	again := h.fell(c.At, c.Kind == wire.CrashSilent)
	if c.Kind == wire.CrashSilent {
		return nil // nobody notes the silence of hosts without the patch: its boot will count
	}
	if again && c.Patched == "" {
		s.normal.Note(c.At)
	}
	compared, boot := false, gate.Boot{Crash: c.Crash, Known: now, Last: h.Fell, Relapse: again, Normal: s.normal.Rate(c.Fleet), Fleet: c.Fleet}
	err := s.weigh(h, c, func(r *rollout.Rollout, applied time.Time, at gate.AtRisk) {
		compared = r.Miss(boot, applied, at) || compared
	})
	if compared {
		h.Fell = now
	}
	return err
}

// fell notes that the host was gone since the given time, and says whether that
// was once too often in a day, which it says once a day. Silence is noted only:
// the boot that follows is what counts.
func (h *Host) fell(at time.Time, silent bool) bool {
	const day = 24 * 60 * 60
	now, known := at.Unix(), false // it was silent first, and then told of its boot
	var kept []int64
	for _, t := range h.Falls {
		d := max(now-t, t-now)
		known = known || d < int64(gate.HostQuiet.Seconds())
		if d < day {
			kept = append(kept, t)
		}
	}
	if !known {
		kept = append(kept, now)
		h.Falls = kept[max(0, len(kept)-relapse):]
		if h.Phase == rollout.Failed {
			h.retry()
		}
	}
	if silent || len(kept) < relapse || now-h.Relapsed < day {
		return false
	}
	h.Relapsed = now
	return true
}

// spare gives a host another try that lost its unproven patch in a boot that
// nobody explained, so that a power cut does not cost it the fix. Twice in a row
// does.
func (h *Host) spare(r *rollout.Rollout, m Move) {
	switch {
	case m.To == rollout.Admitted && h.Rollout != r.ID:
		h.Spared = false
	case m.To == rollout.Failed && len(h.Falls) > 0 && h.Falls[len(h.Falls)-1] >= h.Started.Unix():
		h.retry()
	}
}

// retry lets a failed host try again, once in a rollout. One that went down twice
// since it was admitted has had its other try: its agent makes that by itself.
func (h *Host) retry() {
	twice := len(h.Falls) > 1 && h.Falls[len(h.Falls)-2] >= h.Started.Unix()
	if h.Act == nil && !h.Spared && !twice {
		h.Excused, h.Spared = true, true
	}
}
