package reports

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/needs"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// Of returns the exposure of the selected hosts to a CVE. If the CVE is known only from package
// updates, it leaves out the hosts that are known not to have needed one. A recent rollout with the
// CVE as its target supplies the deadline and the default selector.
func (j *Journal) Of(ctx context.Context, id cve.ID, sel fleet.Selector) (api.Exposure, error) {
	j.queries.Lock()
	defer j.queries.Unlock()
	q := exposureQuery{Tracked: state.Tracked{CVE: id, Hosts: map[fleet.HostID][]state.Period{}}, cases: map[kernel.ID]cve.Case{}, needs: map[fleet.HostID]need{}}
	err := j.InLoop(ctx, func(v *inventory.Inventory) { q.begin(v, j.Tracking(id), j.Now()) })
	if err == nil && sel.All() {
		sel, err = fleet.ParseSelector(q.Select)
	}
	if err == nil {
		err = j.replay(ctx, id, q.apply)
	}
	if err != nil {
		return api.Exposure{}, err
	}
	if !q.inKernel && len(q.needs) == 0 {
		return api.Exposure{}, problem.RefuseAs(reason.NotFound, `run "afloat need list `+string(id)+`" for a fix that no source offers; otherwise check the ID, or send newer data with "afloat cve update --send" or "afloat updates import"`,
			"no exposure history for %s: no live patch, pending update or kernel CVE data on the server mentions it", id)
	}
	e := api.Exposure{CVE: string(id), Since: q.Since, Deadline: q.Deadline, Hosts: []api.HostExposure{}}
	part := make([]api.HostExposure, 0, min(len(q.enrolled), scanHosts)) // the whole list grows outside of the event loop
	for hosts := range slices.Chunk(q.enrolled, scanHosts) {
		err := j.InLoop(ctx, func(v *inventory.Inventory) {
			now := j.Now()
			for _, id := range hosts {
				if seen := v.Host(id); seen != nil && sel.Matches(seen.Labels) && scope.Of(ctx).Has(seen.Labels) {
					h := q.host(v, seen, now)
					if seen.Unheard && j.LastSeen != nil { // Heard is only when this server began to listen
						h.Heard = j.LastSeen(id)
					}
					part = append(part, h)
				}
			}
		})
		if err != nil {
			return api.Exposure{}, err
		}
		e.Hosts, part = append(e.Hosts, part...), part[:0]
	}
	e.Hosts = slices.DeleteFunc(e.Hosts, func(h api.HostExposure) bool { return h.Cover == "" })
	return e, nil
}

// exposureQuery derives the history of one CVE from the changes.
type exposureQuery struct {
	state.Tracked
	enrolled []fleet.HostID
	data     *cve.Lookup
	cases    map[kernel.ID]cve.Case
	// inKernel is set if the CVE data, a live patch or a rollout has the CVE, so that it concerns every host.
	inKernel bool
	needs    map[fleet.HostID]need
}

// need is the state of a host that had an update for the CVE pending.
type need struct {
	pending bool
	// kernel ran while a kernel package was pending. It stays vulnerable after that is installed.
	kernel *kernel.ID
}

func (q *exposureQuery) begin(v *inventory.Inventory, target *state.Tracked, now time.Time) {
	q.enrolled, q.data, q.inKernel = v.Hosts(), v.CVEs, v.CVEs.Knows(q.CVE) || target != nil
	if target != nil {
		q.Select = target.Select
		// Pruned history cannot tell who met a deadline.
		if cutoff := now.AddDate(0, 0, -keepDays); target.Since.After(cutoff) || target.Deadline.After(cutoff) {
			q.Since, q.Deadline = target.Since, target.Deadline
		}
	}
	for _, e := range v.Catalog {
		q.inKernel = q.inKernel || slices.Contains(e.Manifest.CVEs, string(q.CVE))
	}
}

func (q *exposureQuery) apply(c change) {
	if q.Since.IsZero() || c.At.Before(q.Since) {
		q.Since = c.At
	}
	for host, periods := range c.Periods {
		q.inKernel = true
		q.Hosts[host] = slices.DeleteFunc(q.Hosts[host], func(p state.Period) bool { return len(periods) > 0 && !p.Since.Before(periods[0].Since) })
		for _, p := range periods {
			q.Add(host, p.Cover, p.Since)
		}
	}
	p, id, running := c.Profile, string(q.CVE), c.Profile.Kernel
	fault, known := q.cases[running]
	if !known {
		fault = q.data.Case(q.CVE, running)
		q.cases[running] = fault
	}
	f := findingOf(id, &fault, &p, c.SameUpdates)
	q.inKernel = q.inKernel || f.live
	for _, host := range c.Hosts {
		n, needed := q.needs[host]
		cover, n, needed := f.follow(n, needed)
		if needed {
			q.needs[host] = n
		} else {
			delete(q.needs, host)
		}
		q.Add(host, cover, c.At)
	}
}

// finding is what one change says about one CVE.
type finding struct {
	fault   *cve.Case
	running *kernel.ID
	// cover leaves package updates out.
	cover                                        state.Cover
	live, listed, pending, byKernel, sameUpdates bool
}

func findingOf(id string, fault *cve.Case, p *exposureProfile, sameUpdates bool) finding {
	in := func(sorted []string) bool {
		_, found := slices.BinarySearch(sorted, id)
		return found
	}
	f := finding{fault: fault, running: &p.Kernel, live: in(p.Live), listed: p.Listed, byKernel: in(p.PendingKernel), sameUpdates: sameUpdates}
	f.cover, f.pending = eligible.Cover(*fault, f.live, p.Shielded), f.byKernel || in(p.Pending)
	return f
}

// follow returns a host's cover and need after the change. needed is unset for a host that has no need.
func (f finding) follow(n need, needed bool) (_ state.Cover, _ need, stillNeeded bool) {
	if f.byKernel {
		n.kernel = f.running
	}
	switch stillNeeded = needed; {
	case !f.listed || !needed && !f.pending:
	case n.pending && !f.pending && f.sameUpdates:
		stillNeeded = false
	default:
		n.pending, stillNeeded = f.pending, true
	}
	if f.cover == state.Exposed && needed && !n.pending && !n.stillVulnerable(*f.fault, *f.running) {
		return state.ByPackage, n, stillNeeded
	}
	return f.cover, n, stillNeeded
}

// host returns the exposure of one host, with the cover "" if the CVE is known not to concern it.
func (q *exposureQuery) host(v *inventory.Inventory, seen *inventory.HostStatus, now time.Time) api.HostExposure {
	h := api.HostExposure{ID: string(seen.ID), Name: seen.Name, Heard: seen.Heard}
	var cover state.Cover
	if _, needed := q.needs[seen.ID]; needed || q.inKernel {
		cover = q.Cover(seen.ID)
		for _, p := range q.Hosts[seen.ID] {
			h.Periods = append(h.Periods, api.CoverPeriod{Cover: api.Cover(p.Cover), Since: p.Since})
			if p.Cover == state.Exposed {
				h.Until = time.Time{}
			} else if h.Until.IsZero() {
				h.Until = p.Since
			}
		}
		cameFixed := len(h.Periods) == 1 && cover == state.ByKernel
		h.Late = !cameFixed && !q.Deadline.IsZero() && cmp.Or(h.Until, now).After(q.Deadline)
	}
	if h.Cover, h.Code = api.Cover(cover), string(needs.Unconfirmed(v, seen, cover, now)); h.Code != "" {
		h.Cover = api.CoverUnknown
	}
	return h
}

// stillVulnerable reports whether the running kernel has the CVE although its update is installed.
func (n need) stillVulnerable(fault cve.Case, running kernel.ID) bool {
	certain := fault.Assumed == "" // the CVE data knows this kernel
	return certain || n.kernel != nil && *n.kernel == running
}
