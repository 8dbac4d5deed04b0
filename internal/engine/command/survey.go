package command

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	// maxKernels is more than a fleet runs. Hosts may invent any number, and each costs a pass over the CVE data.
	maxKernels = 256
	// defaultDebt is when a reboot is due if the policy has no debt settings.
	defaultDebt = 30 * 24 * time.Hour
)

// survey is what the selected hosts of a feed policy are exposed to.
type survey struct {
	// open has the deadline of each open CVE that has one.
	open map[cve.ID]time.Duration
	// shields are the modules to block, with the highest severity in each.
	shields map[string]policy.Severity
	// owes are the hosts without debt that only a reboot protects.
	owes []state.Owes
}

// finding is a CVE of a kernel that the policy must deal with.
type finding struct {
	cve.Case
	severity policy.Severity
	// patchable is set if the kernel's newest usable bundle fixes it.
	patchable bool
	// urgent is set if startCVEShield is responsible for its modules.
	urgent bool
}

// group is the hosts that run the same kernel code. Those with the same usage need the same remedies.
type group struct {
	findings []finding
	modules  map[string]int // those of the findings, numbered
	reboot   map[string]bool
}

func newGroup(findings []finding) *group {
	g := &group{findings, map[string]int{}, map[string]bool{}}
	for i := range findings {
		for _, m := range findings[i].In {
			if _, known := g.modules[m]; !known {
				g.modules[m] = len(g.modules)
			}
		}
	}
	return g
}

// usage appends everything that remedy reads of a host's modules: a byte for each module, and one for the host.
func (g *group) usage(out []byte, v *inventory.Inventory, h *inventory.HostStatus, days int) []byte {
	const loaded, recent, blocked = 1, 2, 4
	s := h.Report.Shield
	if s == nil {
		return out
	}
	out = append(out, make([]byte, len(g.modules)+1)...)
	for m, i := range g.modules {
		if ago, used := s.Used[m]; used && ago < 0 {
			out[i] = loaded
		} else if used && ago < days {
			out[i] = recent
		}
	}
	for _, m := range s.Blocked {
		if i, known := g.modules[m]; known {
			out[i] |= blocked
		}
	}
	if eligible.MayShield(v, h) && s.Watched >= days {
		out[len(g.modules)] = 1
	}
	return out
}

func (a *attempt) survey() survey {
	out := survey{open: map[cve.ID]time.Duration{}, shields: map[string]policy.Severity{}}
	type running struct {
		kernel kernel.ID
		live   bundle.Digest
		vendor vendors.CVEs
	}
	lines, groups := a.v.FeedLines(a.parsed.Target.Feed), map[running]*group{}
	var usage []byte
	for _, id := range a.v.Hosts() {
		h, decided := a.v.Host(id), a.s.Host(id)
		if h.Report.Boot == "" || !a.parsed.Select.Matches(h.Labels) || eligible.Agentless(h) != nil || h.Pause != nil || decided.Gone != "" {
			continue
		}
		patch, live := a.v.InEffect(h.Report)
		key := running{h.Report.Kernel, patch.Bundle, h.Report.Vendor.Value().CVEs}
		g := groups[key]
		if g == nil {
			g = newGroup(a.findings(key.kernel, lines[key.kernel], live))
			groups[key] = g
		}
		usage = g.usage(usage[:0], a.v, h, a.parsed.Target.Unused)
		reboot, known := g.reboot[string(usage)]
		if !known {
			reboot = a.remedy(&out, h, g.findings)
			g.reboot[string(usage)] = reboot
		}
		if reboot && decided.Debt == nil && !decided.Phase.Acting() {
			due := a.now.Add(cmp.Or(a.parsed.Debt.Reboot, defaultDebt)).UTC().Round(0)
			out.owes = append(out.owes, state.Owes{Host: id, Boot: state.BootSum(h.Report.Boot), Due: due})
		}
	}
	return out
}

// findings returns the CVEs that a live patch leaves open in a kernel: the severe ones, and those that the feed names.
func (a *attempt) findings(k kernel.ID, line []inventory.FeedBundle, live bundle.Manifest) (out []finding) {
	newest := eligible.NewestUsable(a.s.Within(a.parsed.Select), a.v, line)
	var urgent []cve.Case
	if a.shieldsNow() {
		urgent = eligible.ShieldableExploits(a.v, k, newest)
	}
	cases := maps.Clone(a.severe(k))
	for _, id := range slices.Concat(newest.Left(), newest.CVEs) {
		if _, known := cases[cve.ID(id)]; !known && !slices.Contains(live.CVEs, id) {
			cases[cve.ID(id)] = a.v.CVEs.Case(cve.ID(id), k)
		}
	}
	for id, c := range cases {
		if !c.Absent() && !slices.Contains(live.CVEs, string(id)) {
			isUrgent := slices.ContainsFunc(urgent, func(u cve.Case) bool { return u.Record.ID == id })
			out = append(out, finding{c, policy.SeverityOf(c.Record), slices.Contains(newest.CVEs, string(id)), isUrgent})
		}
	}
	return out
}

// severe returns the exploited CVEs of a kernel, and the other severe ones whose fix is published.
func (a *attempt) severe(k kernel.ID) map[cve.ID]cve.Case {
	if a.cases == nil || a.casesOf != a.v.CVEs || len(a.cases) >= maxKernels {
		a.cases, a.casesOf = map[kernel.ID]map[cve.ID]cve.Case{}, a.v.CVEs
	}
	if a.cases[k] == nil {
		a.cases[k] = map[cve.ID]cve.Case{}
		for _, c := range a.v.CVEs.Open(k) {
			if s := policy.SeverityOf(c.Record); s == policy.Exploited || s > policy.Other && c.Standing.Fixed != (cve.Version{}) {
				a.cases[k][c.Record.ID] = c
			}
		}
	}
	return a.cases[k]
}

// remedy adds what one host is exposed to, and reports whether some of it needs a reboot.
func (a *attempt) remedy(out *survey, h *inventory.HostStatus, findings []finding) (reboot bool) {
	for i := range findings {
		f := &findings[i]
		reboot = reboot || a.rebootsDespiteShield(f, h)
		if !exposed(&f.Case, &h.Report) {
			continue
		}
		if deadline := a.parsed.Feed[f.severity].Deadline; deadline > 0 {
			out.open[f.Record.ID] = deadline
		}
		switch {
		case f.patchable:
		case a.parsed.Feed[f.severity].Shield == policy.ShieldNever || !a.shieldable(&f.Case, h):
			reboot = true
		case !f.urgent:
			for _, m := range f.In {
				out.shields[m] = max(out.shields[m], f.severity)
			}
		}
	}
	return reboot
}

// rebootsDespiteShield reports whether a host owes the reboot that ends an urgent shield: the
// policy pays debt, and a fixed kernel exists.
func (a *attempt) rebootsDespiteShield(f *finding, h *inventory.HostStatus) bool {
	return f.urgent && a.parsed.Debt.Reboot > 0 && f.Standing.Fixed != (cve.Version{}) && !h.Report.Vendor.Value().CVEs.Has(string(f.Record.ID))
}

// exposed reports whether the code of a CVE runs on a host, or an unprivileged user could load it.
func exposed(c *cve.Case, r *wire.Report) bool {
	if r.Vendor.Value().CVEs.Has(string(c.Record.ID)) {
		return false
	}
	if slices.Contains(c.In, cve.Vmlinux) || r.Shield.Unused(0, c.In...) != nil {
		return true
	}
	return c.On(cve.Host{Modules: map[string]bool{}, Blocked: r.Shield.Blocks()}).Way != cve.ByRoot
}

func (a *attempt) shieldable(c *cve.Case, h *inventory.HostStatus) bool {
	return eligible.NoAutomaticShield(a.s, a.v, h, *c, a.parsed.Target.Unused) == nil
}
