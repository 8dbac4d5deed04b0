package remedy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/shield"
)

// fixesAll reports whether a live patch fixes all of some CVEs.
func fixesAll(m bundle.Manifest, cves []string) bool {
	return !slices.ContainsFunc(cves, func(id string) bool { return !slices.Contains(m.CVEs, id) })
}

// lastPatched returns the CVE that the fewest bundles fix, so that a rollout for it brings the others too.
// It returns "" unless one bundle fixes all.
func (f Fleet) lastPatched(cves []string) string {
	bundles, complete := map[string]int{}, false
	for _, e := range f.Inventory.Catalog {
		complete = complete || fixesAll(e.Manifest, cves)
		for _, id := range e.Manifest.CVEs {
			bundles[id]++
		}
	}
	if !complete || len(cves) == 0 {
		return ""
	}
	return slices.MinFunc(cves, func(a, b string) int { return bundles[a] - bundles[b] })
}

// liveForAdvisory reports whether a host runs or can get a live patch for all CVEs of a kernel advisory.
func (p *planner) liveForAdvisory(h *host) (c choice, decided bool) {
	if p.live == nil {
		return c, false
	}
	if _, running := p.Inventory.InEffect(h.Report); fixesAll(running, p.subject.cves) {
		return c, true
	}
	task, _ := p.live.Offer(h, h.Heard)
	return choice{method: byLivePatch}, task != nil && fixesAll(p.Inventory.Catalog[task.Bundle()].Manifest, p.subject.cves)
}

// lastResort is for a host that can get no fix of a kernel CVE. It returns a shield of the part that can
// be blocked, or else the refusal with the next steps.
func (p *planner) lastResort(h *host, refusal choice) choice {
	v, id := p.Inventory, cve.ID(p.subject.name)
	whole := v.CVEs.Case(id, h.Report.Kernel)
	part := whole.BlockablePart()
	modules := strings.Join(part.In, ",")
	steps := []string{fmt.Sprintf(`build a live patch with "afloat cve fix %s --key KEY -o fix-%%k.afloat", upload it with "afloat bundle add", and repeat the fix`, id)}
	obstacle := eligible.NoAutomaticShield(p.State, v, h, part, shield.DefaultDays)
	switch {
	case !part.Blockable():
	case eligible.CoverOf(v, part, h.Report) == state.ByShield:
		refusal.why = "a shield blocks " + modules + ", but the fix also changes code that cannot be blocked"
	case obstacle == nil:
		return choice{method: byPartialShield, modules: modules}
	case eligible.NoAutomaticShield(p.State, v, h, part, 0) == nil:
		steps = append(steps, fmt.Sprintf(`if these hosts do not need %s, run "afloat cve shield --cve %s --module %[1]s --days 0 --start"`, modules, id))
	case !whole.Blockable():
		refusal.why += fmt.Sprintf("; no partial shield (%v)", obstacle)
	}
	if version := v.CVEs.FirstFixed(id, h.Report.Kernel); version != "" {
		steps = append(steps, "install kernel "+version+" or later, and repeat the fix")
	}
	refusal.next = strings.Join(steps, "\n")
	return refusal
}
