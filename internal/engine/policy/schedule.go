package policy

import (
	"github.com/afloat-project/afloat/internal/model/wire"
)

func (p *Policy) readSchedule(d *document) (err error) {
	if p.Schedule, err = ParseSchedule(d.Schedule.s); err != nil {
		return d.Schedule.malformed("%v", err)
	}
	if t := p.Target; p.Schedule.Continuous() && (t.Action == Reboot && t.Name == wire.Always || t.Action == Restart && t.Name != wire.Needed) {
		return d.Schedule.errorf("schedule: continuous would repeat %q without end; use a time, or the target \"%s: needed\"", t, t.Action)
	}
	return nil
}
