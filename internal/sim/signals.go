package sim

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/evidence"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// A host's own service has a site, unless the host has the label no-site. The agent's checks request its front page.
// Only clients request its other page, so a failure of that shows as a hint.

// siteFails reports whether the front page gave errors at a time, for a cause that the host still has.
func (h *host) siteFails(at time.Duration) bool {
	p := h.pkgs
	if p == nil || h.released() || h.labels["no-site"] != "" {
		return false
	}
	return p.disturbed[SiteOutage].covers(at) || len(p.showing(InSite, at)) > 0
}

// showing returns the installed packages whose defect shows in one way at a time.
func (p *hostPackages) showing(way Shows, at time.Duration) (all []packages.Package) {
	for _, d := range p.repository.defects {
		if d.Shows != way {
			continue
		}
		if i, updated := p.installed[d.Name]; updated && d.concerns(p.name, d.Name, i.version) && i.at+d.After <= at {
			all = append(all, packages.Package{Name: d.Name, Version: i.version})
		}
	}
	return all
}

// site returns the reading of the front page.
func (h *host) site(fails bool) signals.Readings {
	r := signals.Reading{Subject: signals.Subject{Kind: signals.Answer, Unit: h.unit(), Name: "http://localhost/"}, State: signals.Works}
	if fails {
		r.State, r.Detail, r.Relayed = signals.Fails, "status 500", true
	}
	return signals.Readings{r}
}

// siteBefore returns the reading from before the change that began at a time.
func (h *host) siteBefore(began time.Duration) signals.Readings {
	return h.site(h.siteFails(began - 1)) // the change itself may install a package in that instant
}

// examineSite adds a failing front page to an examination. baseline is when the update began.
func (h *host) examineSite(e evidence.Examination, baseline, now time.Duration) evidence.Examination {
	before, after := h.siteBefore(baseline), h.site(true)
	e = e.WithSignals(before, after)
	if brokenBeforeUndo := h.j.Desired.Packages.Undo && h.siteFails(h.m.began); brokenBeforeUndo && len(e.Wrong) > 0 {
		return e.Forgiving(before, after, []signals.Subject{after[0].Subject}, now-h.m.probes, h.settings())
	}
	return e
}

// watchSite returns the symptom of a front page that worked before the update which began at baseline.
func (h *host) watchSite(baseline, now time.Duration) []verdict.Observation {
	if !h.siteFails(now) {
		return nil
	}
	before, after := h.siteBefore(baseline), h.site(true)
	if h.pkgs.watch.Stands(after[0].Observation().Symptom) {
		before = h.site(false)
	} else if !h.j.Watching() { // the agent's requests end with the soak
		return nil
	}
	failing, _ := signals.Compare(before, after)
	return failing.Observations()
}

// followHints brings the host's hints up to date, and reports whether they have changed. A hint lasts for the watch period.
func (h *host) followHints(s *shard, now time.Duration) (changed bool) {
	if h.j.Turning != converge.TurningNot || h.j.Acting() {
		return false
	}
	var hints []signals.Hint
	if causes := h.pkgs.showing(InLog, now); len(causes) > 0 && !h.released() {
		sets := h.j.Watched(h.clock(now))
		if hints = h.hintsOf(sets, causes); len(hints) > 0 && len(h.pkgs.hints) == 0 {
			h.awaitEndOfWatch(s, sets, now)
		}
	}
	changed, h.pkgs.hints = !wire.SameHints(h.pkgs.hints, hints), hints
	return changed
}

// hintsOf returns the hint of the newest update that has installed one of some packages.
func (h *host) hintsOf(sets []converge.InstalledSet, causes []packages.Package) []signals.Hint {
	for _, set := range slices.Backward(sets) {
		hint := signals.Hint{Subject: signals.Subject{Kind: signals.Requests, Unit: h.unit(), Name: "/cart"}, Nonce: set.Nonce,
			Detail: "41 requests failed (status 500) and none passed; 380 passed before", Errors: "TypeError: total is undefined"}
		for _, c := range h.pkgs.transaction(set.Nonce).changes {
			if slices.Contains(causes, packages.Package{Name: c.Name, Version: c.Version}) {
				hint.Suspects = append(hint.Suspects, c.Package)
			}
		}
		if len(hint.Suspects) > 0 {
			return []signals.Hint{hint}
		}
	}
	return nil
}

// seenAfter returns Report.Seen for an order that has restarted some services.
func (h *host) seenAfter(d *wire.Desired, restarted []string, now time.Duration) *wire.Seen {
	if d.Action != wire.ActionPackages || h.released() {
		return nil
	}
	readings := signals.Readings{{Subject: signals.Subject{Kind: signals.WayIn, Unit: "ssh.service", Name: "ssh"}, State: signals.Works}}
	if h.labels["no-site"] == "" {
		readings = append(readings, h.site(h.siteFails(now))...)
	}
	return wire.SeenOf(d.Nonce, signals.SeenOf(readings, restarted), len(d.Checks) > 0)
}
