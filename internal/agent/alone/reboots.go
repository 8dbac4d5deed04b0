package alone

import (
	"context"
	"slices"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// rebootDue returns what a reboot would put into effect. It lacks the reasons that the last reboot did
// not remove, such as a kernel of another flavour, because the host would otherwise reboot at every run.
func (r *runner) rebootDue(ctx context.Context) wire.Pending {
	var history History
	_ = read(r.State, runsFile, &history) // close reports the error
	current := r.run.Run
	current.Boot = r.journal().Boot
	return withoutLasting(r.pending(ctx, r.blocks), append(history.Runs, current), current.Boot)
}

// withoutLasting removes the reasons that have outlasted the reboot into a boot, unless their package was updated since.
func withoutLasting(p wire.Pending, runs []Run, boot string) wire.Pending {
	var lasting []string
	for _, run := range runs {
		if run.Boot == boot {
			lasting = append(slices.DeleteFunc(lasting, run.Concerns), run.Lasting...)
		}
	}
	p.Reboot = slices.DeleteFunc(slices.Clone(p.Reboot), func(why string) bool { return slices.Contains(lasting, why) })
	return p
}

// noteLasting records the reasons for a reboot order that remain after its boot.
func (r *runner) noteLasting(ctx context.Context, o order) {
	if len(o.RebootFor) == 0 || !r.run.Rebooted {
		return
	}
	for _, why := range r.pending(ctx, r.blocks).Reboot {
		if slices.Contains(o.RebootFor, why) {
			r.run.Lasting = append(r.run.Lasting, why)
		}
	}
}
