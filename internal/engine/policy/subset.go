package policy

import (
	"cmp"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// MaxSample limits the hosts of target.sample, which are stored with the start of a rollout.
const MaxSample = 1000

// Subset reports whether the target picks some of the selected hosts, by uptime or at random.
func (t Target) Subset() bool { return t.Uptime > 0 || !t.Sample.Zero() }

func (r rawTarget) readSubset(t *Target) (err error) {
	uptime, sample := r["uptime"].text, r["sample"].text
	if (uptime.s != "" || sample.s != "") && (t.Action != Reboot || t.Name != wire.Always) {
		return cmp.Or(uptime, sample).errorf(`target.uptime and target.sample apply only to "reboot: always"`)
	}
	if t.Uptime, err = uptime.duration(0); err != nil {
		return err
	}
	if uptime.s != "" && t.Uptime <= 0 {
		return uptime.errorf("target.uptime must be longer than 0, such as 30d")
	}
	if err = optional(sample, &t.Sample, sample.amount); err == nil && sample.s != "" && (t.Sample.Zero() || t.Sample.Quorum || t.Sample.N > MaxSample) {
		return sample.errorf("target.sample %q: expected 1 to %d hosts, or a share such as 5%%", sample.s, MaxSample)
	}
	return err
}

// SampleSize returns how many of the candidates target.sample takes.
func (t Target) SampleSize(candidates int) int {
	return min(candidates, t.Sample.Up(candidates), MaxSample)
}
