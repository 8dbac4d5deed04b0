package ui

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/view"
)

type hostView struct {
	api.Explanation
	Row       *view.Row            // nil for a host that is revoked, or newer than the snapshot
	Notices   []hostNotice         // problems
	Remarks   []hostNotice         // the normal course of a rollout
	Packages  []api.PendingPackage // the most severe
	CVEs      []cveRow             // the most urgent
	CVECount  int
	CVEsKnown bool
	Failures  []view.UpdateGroup
	// PackageCVEs are the most urgent of those outside the kernel's data.
	PackageCVEs []api.PackageCVE
	Timeline    []timelineEvent
}

type hostNotice struct {
	Tone           tone
	Text, EndsWhen string
}

const hostListRows = 8

func (v hostView) pageTitle() string { return v.Host.Name }

func (p *Pages) hostPage(r *http.Request, who audit.Actor) (any, error) {
	opening := !strings.HasPrefix(r.URL.Path, "/live/")
	list := p.lastHosts.Load() // for a large fleet, the last snapshot will do until the first live update
	if !opening || list == nil || list.Len() <= largeFleet || readsSome(r.Context()) {
		var err error
		if list, err = p.hostList(r.Context()); err != nil {
			return nil, err
		}
	}
	name := r.PathValue("name")
	if row := list.Find(name); row != nil { // spares the event loop a search by name
		name = string(row.ID)
	}
	e, err := p.api.Explained(r, name)
	if err != nil {
		return nil, err
	}
	v := hostView{Explanation: e, Row: list.Find(e.Host.ID)}
	v.Notices, v.Remarks = hostNotices(e)
	if v.Failures, err = p.server.FailuresOnHost(r.Context(), fleet.HostID(e.Host.ID)); err != nil {
		return nil, err
	}
	if v.Row != nil {
		packages := list.Packages(v.Row)
		v.PackageCVEs = first(list.PackageCVEs(v.Row), hostListRows)
		cves, known := list.CVEs(v.Row)
		v.Packages, v.CVECount, v.CVEsKnown = packages[:min(len(packages), hostListRows)], len(cves), known
		for _, row := range cves[:min(len(cves), hostListRows)] {
			v.CVEs = append(v.CVEs, cveRow{Row: row})
		}
	}
	if sel, err := fleet.ParseSelector(v.Selector()); err == nil && len(v.CVEs) > 0 {
		if _, err := p.addFixes(r.Context(), v.CVEs, sel, v.Row.ID); err != nil {
			return nil, err
		}
	}
	if !opening || list.Len() <= largeFleet { // a timeline reads the whole fleet's history
		v.Timeline, err = p.timeline(r, who, e.Host)
	}
	return v, err
}

// hostNotices divides the causes of a host's state into problems and remarks. Being offline is the first problem.
func hostNotices(e api.Explanation) (notices, remarks []hostNotice) {
	h := e.Host
	if h.Silent && h.Revoked.IsZero() && reason.Code(e.Code) != reason.HostOffline {
		text := "The host is offline (last seen " + relative(h.Seen) + ")"
		if h.Seen.IsZero() {
			text = "The host has joined, but its agent has never connected"
		}
		notices = append(notices, hostNotice{toneBad, text, "the agent connects"})
	}
	for _, c := range e.Causes {
		n := hostNotice{"", sentence(c.Text), readable(c.EndsWhen)}
		switch reason.Code(c.Code) {
		case reason.HostPaused: // it has its own notice
			continue
		case reason.NotSelected:
			if e.Rollout == "" { // the normal state of a host
				continue
			}
		case reason.HostOffline, reason.Quarantined, reason.RevertFailed:
			n.Tone = toneBad
		case reason.Stopped, reason.KernelOops:
			n.Tone = toneWarn
		case reason.RebootOwed:
			if e.DebtEnds.IsZero() && (e.DebtDue.IsZero() || time.Now().Before(e.DebtDue)) {
				continue // the details show it
			}
			n.Tone = toneWarn
		default:
			n.Tone = toneIf(c.EndsWhen != "" && e.Until.IsZero() || e.Phase == api.HostFailed, toneWarn)
		}
		if n.Tone == "" {
			remarks = append(remarks, n)
		} else {
			notices = append(notices, n)
		}
	}
	if h.Report != nil && view.Harmed(*h.Report) {
		notices = append(notices, hostNotice{Tone: toneWarn, Text: "This host has had a kernel fault since it booted. Reboot it before patching it again."})
	}
	return notices, remarks
}

// Quarantined reports whether the host can be released.
func (v hostView) Quarantined() bool {
	return !v.Host.QuarantinedSince.IsZero() || slices.ContainsFunc(v.Causes, func(c api.Cause) bool {
		return reason.Code(c.Code) == reason.Quarantined || reason.Code(c.Code) == reason.RevertFailed
	})
}

// Retryable reports whether a release would make the host try a failed update again.
func (v hostView) Retryable() bool {
	return slices.ContainsFunc(v.Needs, func(n api.Need) bool {
		return !view.FailedWithoutServer(n) && slices.Contains([]reason.Code{reason.HostSetAside, reason.ConfigTestFailed, reason.PackageUnhealthy, reason.PackageInstallFailed, reason.Quarantined, reason.RevertFailed}, reason.Code(n.Code))
	})
}

// FailedInRollout reports whether an update has failed on the host in its current rollout.
func (v hostView) FailedInRollout() bool {
	return slices.ContainsFunc(v.Failures, func(g view.UpdateGroup) bool { return g.Rollout == v.Rollout })
}

// FirstNeeds returns the needs that the page lists.
func (v hostView) FirstNeeds() []api.Need { return v.Needs[:min(len(v.Needs), fixRows)] }

// LastRestarts returns the units that the host's last order has restarted, or "".
func (v hostView) LastRestarts() string { return view.LastRestarts(v.Host.Report) }

// SignalLines return what was seen to work after the host's last update, and its hints.
func (v hostView) SignalLines() []string {
	return slices.Concat(view.SeenLines(v.Host.Report), view.HintLines(v.Host.Report))
}

// StaleText says why a service runs old code.
func (v hostView) StaleText(s api.StaleService) string { return view.StaleText(s) }

// Selector returns a selector of this host alone.
func (v hostView) Selector() string { return "host=" + v.Host.ID }

// Labels returns the host's labels as KEY=VALUE pairs.
func (v hostView) Labels() []string { return labelPairs(v.Host.Labels) }

// AgentState returns the agent's state, in the words of the CLI.
func (v hostView) AgentState() string { return view.ReportedPhase(v.Host) }
