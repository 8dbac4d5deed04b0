package inventory

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// Feed is what the server knows of a feed that it follows. Its times are those of the wall clock.
type Feed struct {
	// Bundles are those of the last accepted index, in any order. Their kernels, CVEs and
	// withdrawals are in the catalog.
	Bundles []FeedBundle
	// Expires is when the last accepted index expires, or zero if none was accepted yet.
	Expires time.Time
	// Error is why the last refresh failed, or "".
	Error string
	// Refused is set if that refresh read the feed and rejected it. A feed that is only
	// unreachable stays usable until it expires.
	Refused bool
	// Failing describes the builds that the publisher reports as failing, or is "". The feed stays usable.
	Failing string
}

// FeedBundle is one bundle of a feed.
type FeedBundle struct {
	Digest bundle.Digest
	// FirstSeen is when the server first accepted an index that lists the bundle.
	FirstSeen time.Time
}

// SetFeeds replaces the feeds, by name. The caller must not change them afterwards.
func (v *Inventory) SetFeeds(feeds map[string]Feed) {
	if !maps.EqualFunc(v.Feeds, feeds, func(a, b Feed) bool { return slices.Equal(a.Bundles, b.Bundles) }) {
		v.invalidatePlans()
	}
	v.Feeds = feeds
}

// DropBundle removes a bundle from the catalog.
func (v *Inventory) DropBundle(d bundle.Digest) {
	v.invalidatePlans()
	delete(v.Catalog, d)
}

// Wall returns what the wall clock shows at now.
func (v *Inventory) Wall(now time.Time) time.Time { return now.Add(v.basis.Calendar.Ahead) }

// FeedTrouble returns why a feed may start nothing, or "".
func (v *Inventory) FeedTrouble(name string, now time.Time) string {
	f, known := v.Feeds[name]
	cause := ""
	if f.Error != "" {
		cause = ": " + f.Error
	}
	switch {
	case !known:
		return "the server follows no feed named " + name
	case f.Refused:
		return "feed " + name + " was refused" + cause
	case f.Expires.IsZero():
		return "feed " + name + " has not been read yet" + cause
	case !v.Wall(now).Before(f.Expires):
		return "feed " + name + " expired at " + humanize.Time(f.Expires.UTC()) + cmp.Or(cause, ": its publisher has stopped")
	}
	return ""
}

// FeedLines returns a feed's bundles by kernel, oldest first.
func (v *Inventory) FeedLines(name string) map[kernel.ID][]FeedBundle {
	lines := map[kernel.ID][]FeedBundle{}
	for _, b := range slices.SortedFunc(slices.Values(v.Feeds[name].Bundles), func(a, b FeedBundle) int { return v.CompareBundles(a.Digest, b.Digest) }) {
		if e, known := v.Catalog[b.Digest]; known {
			lines[e.Manifest.Kernel] = append(lines[e.Manifest.Kernel], b)
		}
	}
	return lines
}

// CompareBundles orders bundles by when they were built. One that is not in the catalog comes first.
func (v *Inventory) CompareBundles(a, b bundle.Digest) int {
	return cmp.Or(v.Catalog[a].Manifest.Created.Compare(v.Catalog[b].Manifest.Created), cmp.Compare(a, b))
}
