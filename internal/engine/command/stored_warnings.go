package command

import (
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

// StoredWarnings returns what an operator should know about a policy that is being stored.
func StoredWarnings(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) (warnings []string) {
	if from := p.Packages.From; from != "" && s.Standing[from] == nil && (!state.IsID(from) || !s.KnowsSource(from)) {
		warnings = append(warnings, fmt.Sprintf("warning: packages.from names %s, which is not a stored policy; only updates that a rollout of that name has proven are installed", from))
	}
	if source := sourcePolicy(s, p.Packages.From); source != nil && source.Target.Action != policy.Packages {
		warnings = append(warnings, fmt.Sprintf("warning: packages.from names %s, which updates no packages (its target is %s), so this policy will install nothing", p.Packages.From, source.Target))
	}
	if outrunsProof(s, p, now.Add(v.Basis(now).Calendar.Ahead)) {
		warnings = append(warnings, fmt.Sprintf(`warning: versions that %s proves after the schedule's range of hours wait for the next scheduled run; to get them sooner, give the schedule one time and move the hours to "windows"`, p.Packages.From))
	}
	warnings = slices.Concat(warnings, p.MovedRuns(v.Wall(now)), proofWarnings(s, v, p, now), tightLimits(v, p))
	ripe := firstRipe(s, v, p, now)
	if ripe.IsZero() {
		return warnings
	}
	ripe = ripe.Add(v.Basis(now).Calendar.Ahead).UTC()
	text := "warning: packages.minAge delays every pending update until " + humanize.Time(ripe)
	if p.Schedule.Once() {
		return append(warnings, text+`, so this rollout installs nothing; run "afloat policy run `+p.Name+`" then`)
	}
	return append(warnings, text+", so the first host will be patched at "+humanize.Time(firstRun(p, ripe).UTC()))
}

// sourcePolicy returns the policy that packages.from names, or that of the rollout which it names, or nil.
func sourcePolicy(s *state.State, from string) *policy.Policy {
	if stored := s.Standing[from]; stored != nil {
		p, _ := ParseStored(stored.Text) // an unreadable policy is reported as blocked
		return p
	}
	if r := s.Rollout(from); r != nil {
		return r.Policy
	}
	return nil
}

// outrunsProof reports whether a policy with a range of hours leaves that of packages.from less than half a day for its run.
func outrunsProof(s *state.State, p *policy.Policy, wall time.Time) bool {
	stored := s.Standing[p.Packages.From]
	if stored == nil || !p.Schedule.HasHours() {
		return false
	}
	source, err := ParseStored(stored.Text)
	if err != nil {
		return false
	}
	latest := p.Schedule.Next(wall).Add(-p.Packages.ProvenFor)
	return source.Schedule.Next(latest.Add(-12 * time.Hour)).Before(source.Schedule.Next(latest))
}

// firstRipe returns when the first update reaches the minimum age, if only that keeps a run from
// installing anything now. Otherwise it returns the zero time.
func firstRipe(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) (first time.Time) {
	if p.Target.Action != policy.Packages || p.Packages.MinAge == 0 {
		return first
	}
	frozen := eligible.Of(s, v, p, now)
	if len(frozen.Sets) > 0 {
		return first
	}
	young := map[inventory.Version]bool{}
	version := func(on packages.Platform, p packages.Package) inventory.Version {
		return inventory.Version{Platform: on, Name: p.Name, Version: p.Version}
	}
	for _, o := range frozen.Omitted {
		for _, update := range o.Packages {
			young[version(o.Platform, update)] = o.Code == reason.PackageTooNew
		}
	}
	checked, filter := map[*packages.List]bool{nil: true}, eligible.FilterOf(v, p)
	for _, h := range v.ByID {
		l := v.Updates.List(h.Report.Updates.Digest)
		if checked[l] || !p.Select.Matches(h.Labels) {
			continue
		}
		checked[l] = true
		for i := range l.Updates {
			if u := &l.Updates[i]; young[version(l.Platform, u.Package)] {
				if at := filter.RipeAt(&v.Updates, l, u); at.After(now) && (first.IsZero() || at.Before(first)) {
					first = at
				}
			}
		}
	}
	return first
}

// firstRun returns when a policy with a schedule first changes a host, from a given time on.
func firstRun(p *policy.Policy, from time.Time) time.Time {
	if next := p.Schedule.Next(from.Add(-time.Nanosecond)); !next.IsZero() {
		from = next
	}
	return OpenFrom(p.WindowsIn(0), p.Freezes, from)
}
