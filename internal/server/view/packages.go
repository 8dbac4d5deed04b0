package view

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Packages returns what a rollout of package updates would freeze now, and its warnings as lines.
// It returns nil for any other target.
func Packages(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) (out *api.PackagePlan, warnings []string) {
	if p.Target.Action != policy.Packages {
		return nil, nil
	}
	frozen := eligible.Of(s, v, p, now)
	out = &api.PackagePlan{Sets: PackageSets(frozen.Sets)}
	for _, o := range frozen.Omitted {
		out.Omitted = append(out.Omitted, api.OmittedPackages{Platform: api.Platform(o.Platform), Code: string(o.Code), Reason: o.Reason, Packages: PackageVersions(o.Packages)})
	}
	for _, w := range slices.Concat(eligible.Warnings(v, p, frozen.Sets), eligible.AdvisoryWarnings(v, p, now), eligible.OptionWarnings(v, p)) {
		hosts := make([]string, len(w.Hosts))
		for i, id := range w.Hosts {
			hosts[i] = v.Name(id)
		}
		out.Warnings = append(out.Warnings, api.PackageWarning{Code: string(w.Code), Text: w.Text(), Hosts: hosts, Subjects: w.Subjects})
		warnings = append(warnings, fmt.Sprintf("warning: %s: %s", humanize.List(hosts, 3, len(hosts)), w.Text()))
	}
	for _, release := range frozen.Superseded {
		warnings = append(warnings, fmt.Sprintf("warning: %s is proven, but the archives offer a newer version; hosts whose archives have dropped it leave the update out", release))
	}
	for _, name := range eligible.Unmatched(v, p) {
		if policy.ParseSeverity(name) != "" {
			name += "; to select by severity, " + policy.SeverityHint(name)
		}
		warnings = append(warnings, "warning: no selected host has an update for "+name)
	}
	return out, append(warnings, eligible.IdleExclusions(v, p)...)
}

// SetLines describes frozen sets: a heading for each platform, then its packages.
func SetLines(sets []api.PackageSet) (lines []string) {
	for _, s := range sets {
		lines = append(lines, fmt.Sprintf("%s: %s (set %s)", packages.Platform(s.Platform), humanize.Count(len(s.Packages), "package"), packages.Short(s.Digest)))
		for i, p := range s.Packages {
			name := p.Name
			if slices.ContainsFunc(s.Packages[max(0, i-8):min(len(s.Packages), i+9)], func(q api.PackageVersion) bool { return q.Name == p.Name && q.Arch != p.Arch }) {
				name += ":" + p.Arch
			}
			lines = append(lines, "  "+name+" "+p.Version)
		}
		if len(s.Dependencies) > 0 {
			lines = append(lines, "  installed only if those require it: "+versions(s.Dependencies))
		}
	}
	return lines
}

// PackageLines describes the versions that the plan would install, and those that it leaves out.
func (p Plan) PackageLines() []string {
	if p.Packages == nil {
		return nil
	}
	sets := slices.Clone(p.Packages.Sets)
	var omitted []string
	for _, o := range p.Packages.Omitted {
		line := fmt.Sprintf("left out on %s: %s: %s", packages.Platform(o.Platform), versions(o.Packages), o.Reason)
		if at := slices.IndexFunc(sets, func(s api.PackageSet) bool { return s.Platform == o.Platform }); at >= 0 {
			others := slices.DeleteFunc(slices.Clone(sets[at].Dependencies), func(v api.PackageVersion) bool { return slices.Contains(o.Packages, v) })
			if len(others) < len(sets[at].Dependencies) {
				line += "; installed only if another update requires it"
			}
			sets[at].Dependencies = others
		}
		omitted = append(omitted, line)
	}
	return append(SetLines(sets), omitted...)
}

func versions(list []api.PackageVersion) string {
	names := make([]string, len(list))
	for i, p := range list {
		names[i] = packages.Package(p).String()
	}
	return humanize.List(names, 5, len(names))
}
