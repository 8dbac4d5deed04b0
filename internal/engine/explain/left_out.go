package explain

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// untouchedHosts returns a function that describes a host for which a rollout has nothing: it has the
// target, or lacks only updates that are left out.
func untouchedHosts(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) func(*inventory.HostStatus) Remedy {
	done := Remedy{Not: "already done", Code: reason.AlreadyApplied, Covered: true}
	if p.Target.Action != policy.Packages {
		return func(*inventory.HostStatus) Remedy { return done }
	}
	omitted, filter, byList := eligible.Of(s, v, p, now).Omitted, eligible.FilterOf(v, p), map[*packages.List]Remedy{nil: done}
	return func(h *inventory.HostStatus) Remedy {
		l := v.Updates.List(h.Report.Updates.Digest)
		if own := eligible.OwnBlocks(l, h.Report.Updates.LeftOut); len(own) > 0 {
			text := fmt.Sprintf(`still lacks %s, which has failed there (to try again, run "%s" on the host)`, own[0].Release, eligible.UnblockOnHost(own[0].Release))
			return Remedy{Not: text, Code: own[0].Code, Covered: true, LeftOut: true}
		}
		if _, known := byList[l]; !known {
			byList[l] = cmp.Or(leftOut(v, l, filter, omitted), done)
		}
		return byList[l]
	}
}

// leftOut names the wanted updates of a list with the first one's reason. It returns the zero value if there are none.
func leftOut(v *inventory.Inventory, l *packages.List, filter *eligible.Filter, omitted []eligible.Omitted) Remedy {
	var first *packages.Update
	var sources []string
	for i := range l.Updates {
		if u := &l.Updates[i]; filter.Match(l.Platform, u, v.Updates.IsSecurity(l, u)) != eligible.NoMatch {
			first, sources = cmp.Or(first, u), append(sources, u.Release().Source())
		}
	}
	if first == nil {
		return Remedy{}
	}
	why := eligible.Omitted{Code: reason.FixLeftOut, Reason: "not among the rollout's versions"}
	at := slices.IndexFunc(omitted, func(o eligible.Omitted) bool {
		return o.Platform.Same(l.Platform) && slices.Contains(o.Packages, first.Package)
	})
	if first.Held {
		why = eligible.Omitted{Code: reason.PackageHeld, Reason: "excluded by the host"}
	} else if at >= 0 {
		why = omitted[at]
	}
	text := "still lacks " + sources[0] + " (" + why.Reason + ")"
	slices.Sort(sources)
	if more := len(slices.Compact(sources)) - 1; more > 0 {
		text += " and " + humanize.Count(more, "more update")
	}
	return Remedy{Not: text, Code: why.Code, Covered: true, LeftOut: true}
}
