package ui

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func init() { register((*Pages).overviewArea) }

func (p *Pages) overviewArea() area {
	return area{
		views: []viewRoute{{path: "/{$}", template: "now", title: "Overview", live: true, warm: true, assets: withCharts("fleet.css"), data: p.overviewPage}},
		routes: []route{
			{"POST /do/stop", httpapi.Operator, p.action("/", p.stopAll)},
			{"POST /do/resume-all", httpapi.Operator, p.action("/", fleetWide(p.resumeAll))},
		},
	}
}

func (p *Pages) stopAll(r *http.Request, who audit.Actor) error {
	_, err := p.server.StopAll(r.Context(), who, posted(r, "reason"))
	return err
}

func (p *Pages) resumeAll(r *http.Request, who audit.Actor) error {
	_, err := p.server.ResumeAll(r.Context(), who, posted(r, "reason"))
	return err
}

type overviewView struct {
	api.Overview
	Tiles     []tile
	Items     []attentionItem
	Scheduled []api.StoredPolicy // by next run
	Trends    []chart
}

const (
	overviewPolicies = 5
	overviewGroups   = 5
)

func (p *Pages) overviewPage(r *http.Request, who audit.Actor) (any, error) {
	now, err := p.api.Now(r, who)
	if err != nil {
		return nil, err
	}
	hosts, err := p.hostList(r.Context())
	if err != nil {
		return nil, err
	}
	policies, err := p.api.StoredPolicies(r)
	if err != nil {
		return nil, err
	}
	v := overviewView{Overview: now, Tiles: overviewTiles(now, hosts.Query(view.Query{})), Scheduled: upcoming(policies), Trends: p.trends(r.Context())}
	for _, alert := range now.Needs {
		v.Items = append(v.Items, attentionOf(alert))
	}
	return v, nil
}

// upcoming returns the next few policies that have a schedule. Those without a next run come last.
func upcoming(policies []api.StoredPolicy) []api.StoredPolicy {
	policies = slices.DeleteFunc(policies, func(p api.StoredPolicy) bool { return p.Schedule == "" })
	slices.SortStableFunc(policies, func(a, b api.StoredPolicy) int { return compareDue(a.Next, b.Next) })
	return policies[:min(len(policies), overviewPolicies)]
}

func overviewTiles(now api.Overview, hosts view.Result) []tile {
	total, offline := now.Fleet.Hosts, now.Fleet.Silent
	current := hosts.Counts[view.UpToDate]
	known := current + hosts.Counts[view.Outdated]
	upToDate := tile{Label: "Packages up to date", Value: "–", Note: "No host reports its updates", Link: "/hosts?status=current"}
	if known > 0 {
		upToDate.Value = fmt.Sprintf("%d%%", 100*current/known) // rounded down, so that 100% means all
		upToDate.Note, upToDate.NoteLink = count(known-current, "host")+" not up to date", "/hosts?status=outdated"
		if unknown := hosts.Counts[view.All] - known; unknown > 0 {
			upToDate.Note += ", " + number(unknown) + " unknown"
		}
	}
	u := now.Updates
	return []tile{
		{Label: "Hosts", Value: number(total), Note: number(total-offline) + " online", Link: "/hosts"},
		upToDate,
		{Label: "Offline", Value: number(offline), Note: "For over 2 minutes", Link: "/hosts?status=offline", Tone: toneIf(offline > 0, toneBad)},
		{Label: "Security updates", Value: number(u.SecurityUpdates), Note: "On " + count(u.NeedSecurity.Count, "host"), Link: "/updates", Tone: toneIf(u.SecurityUpdates > 0, toneWarn)},
		{Label: "Reboot needed", Value: number(u.NeedReboot.Count), Note: "To finish updates", Link: "/hosts?status=reboot"},
	}
}

// attentionItem is an alert with the links that resolve it.
type attentionItem struct {
	ID, Title, Detail string
	Tone              tone
	Links             []link
	Command           string       // shown if no page resolves the alert
	Held              *api.Rollout // awaits a decision
	Stopped           bool         // it is the emergency stop
}

type link struct{ Text, URL string }

func attentionOf(a api.Alert) attentionItem {
	item := attentionItem{Tone: toneWarn, Held: a.Held}
	item.Title, item.Detail, _ = strings.Cut(readable(a.Text), ": ")
	if a.Host == "" || !strings.HasPrefix(item.Title, a.Host) {
		item.Title = capitalize(item.Title)
	}
	switch code := reason.Code(a.Code); {
	case a.Rollout != "":
		item.Links = []link{{"View rollout", "/rollouts/" + url.PathEscape(a.Rollout)}}
		if a.Held != nil {
			item.ID = "need-" + a.Rollout
		}
	case code == reason.Stopped:
		item.ID, item.Tone, item.Stopped = "need-all", toneBad, true
	case code == reason.HostOffline:
		item.Tone, item.Links = toneBad, []link{{"View offline hosts", "/hosts?status=offline"}}
	case code == reason.RebootOverdue:
		item.Links = []link{{"View reboot debt", "/debt"}}
	case code == reason.SecurityUpdateOverdue:
		item.Links = []link{{"View updates", "/updates"}}
	case code == reason.PolicyStuck || code == reason.PolicySuspended:
		item.Links = []link{{"View policies", "/policies"}}
	case a.Host != "":
		item.Links = []link{{"View host", "/hosts/" + url.PathEscape(a.Host)}}
	default:
		item.Tone, item.Command = toneBad, a.Do
	}
	return item
}

// share is one row of the partial "shares": a number of hosts beside a bar.
type share struct {
	Label, Link string
	Hosts       int
	Bar         bar
}

func shareOf(label string, hosts, total int) share {
	return share{Label: label, Hosts: hosts, Bar: bar{number(hosts) + " of " + count(total, "host"), []barPart{{"busy", 0, 100 * float64(hosts) / float64(max(total, 1))}}}}
}

// Shares returns the largest groups, and the sum of the others.
func (v overviewView) Shares(groups []api.HostCount) (out []share) {
	rest := 0
	for i, g := range groups {
		if i < overviewGroups-1 || len(groups) == overviewGroups {
			out = append(out, shareOf(g.What, g.Hosts, v.Fleet.Hosts))
		} else {
			rest += g.Hosts
		}
	}
	if rest > 0 {
		out = append(out, shareOf("others", rest, v.Fleet.Hosts))
	}
	return out
}

// openRollouts returns the IDs of the rollouts that are running or await a decision.
func (v overviewView) openRollouts() (ids []string) {
	for _, r := range v.Running {
		ids = append(ids, r.ID)
	}
	for _, a := range v.Needs {
		if a.Held != nil {
			ids = append(ids, a.Held.ID)
		}
	}
	return ids
}
