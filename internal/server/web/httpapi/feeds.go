package httpapi

import (
	"net/http"
	"time"

	"github.com/afloat-project/afloat/api"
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
