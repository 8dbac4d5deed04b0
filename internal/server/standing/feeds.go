package standing

import (
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/advisory"
)

// Feeds describes advisory data.
func Feeds(d *advisory.Data, now time.Time) []api.AdvisoryFeed {
	feeds := []api.AdvisoryFeed{}
	for _, f := range d.All() {
		feeds = append(feeds, api.AdvisoryFeed{OS: f.OS, Release: f.Release, Origin: f.Origin, Date: f.Date,
			Stale: f.Stale(now), Advisories: len(f.Advisories)})
	}
	return feeds
}
