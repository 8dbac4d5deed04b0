package control

import (
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// fault is a CVE in one kernel.
type fault struct {
	id cve.ID
	in kernel.ID
}

// ingestCovers records what keeps the tracked CVEs from a host, and says whether that has changed.
func (t *turn) ingestCovers(seen *inventory.HostStatus) (changed bool) {
	for _, tracked := range t.State.Tracked {
		was, is := tracked.Cover(seen.ID), eligible.CoverOf(t.Inventory, t.caseOf(fault{tracked.CVE, seen.Report.Kernel}), seen.Report)
		if is != was || len(tracked.Hosts[seen.ID]) == 0 && seen.Report.Boot != "" {
			t.hosts++
			t.rec.Covers, changed = append(t.rec.Covers, state.Covered{Host: seen.ID, CVE: tracked.CVE, Cover: is}), true
		}
	}
	return changed
}

func (t *turn) caseOf(f fault) cve.Case {
	c, known := t.cases[f]
	if !known {
		if t.cases == nil {
			t.cases = map[fault]cve.Case{}
		}
		c = t.Inventory.CVEs.Case(f.id, f.in)
		t.cases[f] = c
	}
	return c
}
