package httpapi

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/cve"
)

func (o *API) feeds(*http.Request, audit.Actor) ([]api.Feed, error) {
	return o.server.Feeds.List(), nil
}

func (o *API) feed(r *http.Request, _ audit.Actor) (api.Feed, error) {
	return o.server.Feeds.Get(r.PathValue("name"))
}

func (o *API) addFeed(r *http.Request, who audit.Actor, req api.AddFeedRequest) (api.Feed, error) {
	return o.server.Feeds.Add(r.Context(), who, req)
}

func (o *API) refreshFeed(r *http.Request, who audit.Actor, req api.IDRequest) (api.Feed, error) {
	return o.server.Feeds.Refresh(r.Context(), who, req.ID)
}

func (o *API) removeFeed(r *http.Request, who audit.Actor, req api.IDRequest) (api.Feed, error) {
	return o.server.Feeds.Remove(r.Context(), who, req.ID, req.Reason)
}

func (c *collector) describeFeeds() {
	c.desc("feed_healthy", "1 while the feed's state is ok, 0 otherwise.", "feed")
	c.desc("feed_published_timestamp_seconds", "When the feed's last accepted index was signed. Absent if there is none.", "feed")
	c.desc("feed_expiry_timestamp_seconds", "When the feed's last accepted index expires. Absent if there is none.", "feed")
}

func feedMetrics(feeds []api.Feed, set func(name string, value float64, labels ...string)) {
	for _, f := range feeds {
		set("feed_healthy", map[string]float64{api.FeedOK: 1}[f.State], f.Name)
		if f.Counter > 0 {
			set("feed_published_timestamp_seconds", float64(f.Published.Unix()), f.Name)
			set("feed_expiry_timestamp_seconds", float64(f.Expires.Unix()), f.Name)
		}
	}
}

// feedNeeds returns the alerts of unattended patching: unusable feeds, overdue CVEs, and policies that wait after a revert.
func feedNeeds(s *state.State, v *inventory.Inventory, now time.Time) (needs []api.Alert) {
	const named = 3
	for _, name := range slices.Sorted(maps.Keys(v.Feeds)) {
		if why := v.FeedTrouble(name, now); why != "" {
			needs = append(needs, api.Alert{Code: string(reason.FeedUnusable), Text: why + "; it starts no rollout, and hosts keep their patches", Do: "afloat feed list"})
		} else if failing := v.Feeds[name].Failing; failing != "" {
			needs = append(needs, api.Alert{Code: string(reason.FeedPublisherFailing), Text: fmt.Sprintf("the publisher of feed %s is failing: %s", name, failing), Do: "afloat feed list"})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Standing)) {
		p := s.Standing[name]
		var overdue []string
		for _, id := range p.Overdue(v.Wall(now)) {
			overdue = append(overdue, string(id))
		}
		if n := len(overdue); n > 0 {
			needs = append(needs, api.Alert{Code: string(reason.CVEOverdue), Do: "afloat cve explain " + overdue[0], Policy: name, Subjects: overdue[:min(n, maxAlertUpdates)],
				Text: fmt.Sprintf("policy %s has %s open past the deadline: %s", name, humanize.Count(n, "severe CVE"), humanize.List(overdue, named, n))})
		}
		if p.Outcome.Code == reason.AwaitingBundle {
			needs = append(needs, api.Alert{Code: string(reason.AwaitingBundle), Text: fmt.Sprintf("policy %s: %s", name, p.Outcome.Reason), Do: "afloat policy show " + name, Policy: name})
		}
	}
	return needs
}

// overdueCVEs counts the CVEs that are open past the deadline of any policy.
func overdueCVEs(s *state.State, wall time.Time) int {
	all := map[cve.ID]bool{}
	for _, p := range s.Standing {
		for _, id := range p.Overdue(wall) {
			all[id] = true
		}
	}
	return len(all)
}
