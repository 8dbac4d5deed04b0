package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/server"
)

// The invariants of "check-contact". Together they say that every running host is patched or shown within a day.
const (
	returns    invariant = "returns"  // a host that can reach the server is enrolled, or listed as unknown
	noticed    invariant = "noticed"  // status lists a host that is cut off or cloned
	patched    invariant = "patched"  // while status lists nothing, every running host gets each update within a day
	recovers   invariant = "recovers" // status lists nothing three days after the last fault
	cloneAlone invariant = "alone"    // a clone starts no order, and its boot is no crash
)

const (
	// A fault must show after contactGrace. With a look every contactEvery, that is within a day.
	contactGrace, contactEvery = 12 * time.Hour, 11 * time.Hour
	recoversWithin             = 3 * day
)

// contactAuditor judges a fleet whose server is restored, and whose hosts are cut off or cloned. It
// needs a continuous policy for all updates. The auditor of "check" cannot follow a restore, because
// it replays each decision.
type contactAuditor struct {
	*world
	truth        []*contactTruth // in the order of hosts
	next         time.Time       // look at the status
	faulty       time.Time       // when the fleet last had a fault
	awaitsReview bool            // a restore has suspended the policies
	violations   []violation
	counts       contactCounts
}

type contactTruth struct {
	// since has the start of each present condition, by the code that status shows it with.
	since map[reason.Code]time.Time
	// lacks has for each pending update since when neither a fault nor the status has accounted for it.
	lacks map[string]time.Time
}

// contactCounts show that the invariants had something to judge.
type contactCounts struct{ restores, returned, cutOff, cloned, installed, quiet int }

func (c *contactCounts) add(o contactCounts) {
	*c = contactCounts{c.restores + o.restores, c.returned + o.returned, c.cutOff + o.cutOff, c.cloned + o.cloned, c.installed + o.installed, c.quiet + o.quiet}
}

func (c contactCounts) String() string {
	return fmt.Sprintf("%d restores, %d returns of hosts, %d updates installed, status for %d hosts that were cut off, for %d clones and on %d healthy days",
		c.restores, c.returned, c.installed, c.cutOff, c.cloned, c.quiet)
}

func (r *runner) checkContact(context.Context, line) error {
	if len(r.hosts) > 0 || r.contacts != nil || r.auditor != nil {
		return errors.New(`"check-contact" must come once, before the first "join", and excludes "check"`)
	}
	r.contacts = &contactAuditor{world: r.world, next: r.now(), faulty: r.now()}
	return nil
}

func (a *contactAuditor) violated(i invariant, format string, args ...any) {
	v := violation{i, a.now(), fmt.Sprintf(format, args...)}
	repeated := slices.ContainsFunc(a.violations, func(old violation) bool { return old.text == v.text })
	if !repeated && len(a.violations) < 2*maxViolations {
		a.violations = append(a.violations, v)
	}
}

func (a *contactAuditor) restored(suspends bool) {
	a.faulty, a.awaitsReview = a.now(), suspends
	a.counts.restores++
	a.next = later(a.next, a.now().Add(time.Hour)) // the server needs the hosts' reports first
}

// look is called every hour, and after each line of the script.
func (a *contactAuditor) look(ctx context.Context) error {
	for len(a.truth) < len(a.hosts) {
		a.truth = append(a.truth, &contactTruth{since: map[reason.Code]time.Time{}, lacks: map[string]time.Time{}})
	}
	if a.awaitsReview {
		a.faulty = a.now()
	}
	for i := range a.hosts {
		a.noteHost(i)
	}
	if a.now().Before(a.next) {
		return nil
	}
	a.next = a.now().Add(contactEvery)
	items, err := a.status(ctx)
	if err != nil {
		return err
	}
	if a.hideItem != "" {
		items = slices.DeleteFunc(items, func(item api.Alert) bool { return item.Code == string(a.hideItem) })
	}
	for i := range a.hosts {
		a.checkHost(i, items)
	}
	if a.now().Sub(a.faulty) > recoversWithin {
		a.counts.quiet++
		for _, item := range items {
			a.violated(recovers, "the fleet is healthy, but status lists %s: %s", item.Code, item.Text)
		}
	}
	return a.server.Pass(ctx, a.checkCrashes)
}

func (a *contactAuditor) noteHost(i int) {
	h, t, now := a.hosts[i], a.truth[i], a.now()
	running := a.agents.Online(i)
	if _, was := t.since[reason.HostUnknown]; was && !h.removed {
		a.counts.returned++
	}
	for code, present := range map[reason.Code]bool{
		reason.HostOffline:    running && h.cutOff,
		reason.IdentityShared: running && !h.cutOff && !h.removed && h.cloned,
		reason.HostUnknown:    running && !h.cutOff && h.removed,
	} {
		if !present {
			delete(t.since, code)
		} else if t.since[code].IsZero() {
			t.since[code] = now
		}
	}
	hindered := len(t.since) > 0 || !running
	if terminated := !running && h.ephemeral > 0 && h.removed; hindered && !terminated {
		a.faulty = now
	}
	pending := map[string]bool{}
	for _, u := range a.agents.Pending(i) {
		pending[u.Name] = true
		if hindered || t.lacks[u.Name].IsZero() {
			t.lacks[u.Name] = now
		}
	}
	before := len(t.lacks)
	maps.DeleteFunc(t.lacks, func(name string, _ time.Time) bool { return !pending[name] })
	a.counts.installed += before - len(t.lacks)
}

func (a *contactAuditor) checkHost(i int, items []api.Alert) {
	h, t, now := a.hosts[i], a.truth[i], a.now()
	lasts := func(code reason.Code) bool { return !t.since[code].IsZero() && now.Sub(t.since[code]) > contactGrace }
	lists := func(codes ...reason.Code) bool {
		return slices.ContainsFunc(items, func(item api.Alert) bool {
			names := strings.Contains(item.Text, h.name) || strings.Contains(item.Text, " more")
			return names && slices.Contains(codes, reason.Code(item.Code))
		})
	}
	switch {
	case lasts(reason.HostUnknown) && !lists(reason.HostUnknown):
		a.violated(returns, "%s reaches the server, and is neither enrolled nor listed", h.name)
	case lasts(reason.HostOffline) && !lists(reason.HostOffline, reason.HostsCutOff):
		a.violated(noticed, "status does not list %s, which is cut off", h.name)
	case lasts(reason.HostOffline):
		a.counts.cutOff++
	case lasts(reason.IdentityShared) && !lists(reason.IdentityShared):
		a.violated(noticed, "status does not list the clone of %s", h.name)
	case lasts(reason.IdentityShared):
		a.counts.cloned++
	}
	if h.cloneMayAct {
		a.violated(cloneAlone, "the clone of %s may start an order", h.name)
	}
	for name, since := range t.lacks {
		switch {
		case len(items) > 0:
			t.lacks[name] = now
		case now.Sub(since) > day:
			a.violated(patched, "%s has lacked %s since %s, and status lists nothing", h.name, name, since.Format("Jan 2 15:04"))
		}
	}
}

// checkCrashes finds the crashes that the server has taken from a clone's report. No host of such a script
// reboots unexpectedly, but one that is cut off during an update may count as crashed for that.
func (a *contactAuditor) checkCrashes(l server.Link) {
	decided, known := l.Engine()
	for _, h := range a.hosts {
		counted := slices.ContainsFunc(decided.Host(h.id).Crashes, func(id string) bool { return strings.HasPrefix(id, "boot-") })
		if seen := known.Host(h.id); counted || seen != nil && len(seen.Report.Crashes) > 0 {
			a.violated(cloneAlone, "the server counts a crash of %s", h.name)
		}
	}
}
