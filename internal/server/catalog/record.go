package catalog

import (
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/feed"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	recordVersion = 1
	// failingAfter is how long a publisher may retry before its failure needs attention.
	failingAfter = 24 * time.Hour
	// maxText is the length limit of text that comes from a feed.
	maxText = 500
)

// record is the stored state of one feed. Its slices are replaced, never changed.
type record struct {
	Version int    `json:"version"`
	Name    string `json:"name"`
	// Removed marks the record of a feed that is no longer followed. It has no other content.
	Removed   bool                `json:"removed,omitempty"`
	Source    string              `json:"source,omitempty"`
	Interval  time.Duration       `json:"interval_ns,omitempty"`
	Key       ed25519.PublicKey   `json:"key,omitempty"`
	Histories []bundle.KeyHistory `json:"histories,omitempty"`
	// Mark is that of the newest verified index, even if one of its files was refused.
	Mark feed.Mark `json:"mark,omitzero"`
	// Withdrawals and CVEs are the files that were applied, and need not be read again.
	Withdrawals []feed.File `json:"withdrawals,omitempty"`
	CVEs        feed.File   `json:"cves,omitzero"`

	// These describe the last index that was accepted with all its files.
	Counter   uint64         `json:"counter,omitempty"`
	Published time.Time      `json:"published,omitzero"`
	Expires   time.Time      `json:"expires,omitzero"`
	Failures  []feed.Failure `json:"failures,omitempty"`
	// Bundles also has those of earlier indexes, until they are pruned.
	Bundles []seenBundle `json:"bundles,omitempty"`

	// Problem is why the last refresh failed, and Reported the code that was audited last.
	Problem  finding     `json:"problem,omitzero"`
	Reported reason.Code `json:"reported,omitempty"`
}

type seenBundle struct {
	Digest    bundle.Digest `json:"digest"`
	FirstSeen time.Time     `json:"first_seen"`
}

// finding is something wrong with a feed. The zero value means nothing is.
type finding struct {
	Code reason.Code `json:"code"`
	Text string      `json:"text"`
	Hint string      `json:"hint,omitempty"`
}

// findingOf classifies the error of a refresh.
func findingOf(err error) finding {
	if err == nil {
		return finding{}
	}
	f := finding{Code: reason.FeedUnreachable, Text: wire.Line(err.Error(), maxText)}
	if refused, ok := errors.AsType[*problem.RefusedError](err); ok {
		f.Code, f.Hint = refused.Code, refused.Hint
	}
	for cause, code := range map[error]reason.Code{
		errMissing: reason.FeedMissing, feed.ErrExpired: reason.FeedExpired, feed.ErrRolledBack: reason.FeedRolledBack,
		feed.ErrTruncated: reason.FeedTruncated, feed.ErrOversized: reason.FeedOversized, feed.ErrAltered: reason.FeedAltered,
		feed.ErrInvalid: reason.FeedInvalid, bundle.ErrUnknownPublisher: reason.FeedUntrusted,
	} {
		if errors.Is(err, cause) {
			f.Code = code
		}
	}
	return f
}

// refused reports whether the feed was read and rejected.
func (f finding) refused() bool {
	return f.Code != "" && f.Code != reason.FeedMissing && f.Code != reason.FeedUnreachable
}

// hint returns the finding's own next step, or else that of its code in the style of a hint.
func (f finding) hint() string {
	for _, e := range reason.All() {
		if e.Code == f.Code && f.Hint == "" && e.Group == reason.Refusal {
			return strings.ToLower(e.Action[:1]) + strings.ReplaceAll(strings.TrimSuffix(e.Action[1:], "."), "`", `"`)
		}
	}
	return f.Hint
}

func (r record) keyring() bundle.Keyring {
	return bundle.Keyring{Pinned: []ed25519.PublicKey{r.Key}, Histories: r.Histories}
}

// state returns the feed's state at now, and the reason for it.
func (r record) state(now time.Time) (string, finding) {
	switch p := r.Problem; {
	case p.Code == reason.FeedExpired:
		return api.FeedExpired, p
	case p.refused():
		return api.FeedRefused, p
	case r.Counter == 0:
		return api.FeedWaiting, cmp.Or(p, finding{Code: reason.FeedMissing, Text: "the feed has not been read yet"})
	case !now.Before(r.Expires):
		text := "the index expired at " + r.Expires.UTC().Format(time.RFC3339)
		if p.Text != "" {
			text += "; " + p.Text
		}
		return api.FeedExpired, finding{Code: reason.FeedExpired, Text: text}
	case p.Code != "":
		return api.FeedUnreachable, p
	case r.failing(now) != "":
		return api.FeedFailing, finding{Code: reason.FeedPublisherFailing, Text: r.failing(now)}
	}
	return api.FeedOK, finding{}
}

// failing describes the publisher's first lasting failure, or returns "".
func (r record) failing(now time.Time) string {
	for _, f := range r.Failures {
		if now.Sub(f.Since) > failingAfter {
			return fmt.Sprintf("the publisher has failed on %s since %s: %s", f.What, humanize.Date(f.Since), f.Error)
		}
	}
	return ""
}

// accept returns the record after an index whose bundles are in the catalog.
func (r record) accept(x feed.Signed, bundles []bundle.Digest, now time.Time) record {
	r.Counter, r.Published, r.Expires, r.Failures = x.Counter, x.Created, x.Expires, nil
	for _, f := range x.Failing {
		r.Failures = append(r.Failures, feed.Failure{What: wire.Line(f.What, maxText), Since: f.Since, Error: wire.Line(f.Error, maxText)})
	}
	seen := r.digests()
	r.Bundles = slices.Clone(r.Bundles)
	for _, d := range bundles {
		if !seen[d] {
			r.Bundles = append(r.Bundles, seenBundle{d, now.UTC()})
		}
	}
	return r
}

func (r record) digests() map[bundle.Digest]bool {
	set := make(map[bundle.Digest]bool, len(r.Bundles))
	for _, b := range r.Bundles {
		set[b.Digest] = true
	}
	return set
}

func (r record) view(now time.Time) inventory.Feed {
	v := inventory.Feed{Expires: r.Expires, Error: r.Problem.Text, Refused: r.Problem.refused(), Failing: r.failing(now)}
	for _, b := range r.Bundles {
		v.Bundles = append(v.Bundles, inventory.FeedBundle(b))
	}
	return v
}

func (r record) describe(now time.Time) api.Feed {
	state, why := r.state(now)
	f := api.Feed{Name: r.Name, Source: displaySource(r.Source), IntervalS: r.Interval.Seconds(), State: state, Reason: why.Text,
		Code: string(why.Code), Hint: why.hint(), Counter: r.Counter, Published: r.Published, Expires: r.Expires, Bundles: []api.FeedBundle{}}
	for _, key := range r.keyring().Current() {
		f.Key = bundle.KeyID(key)
	}
	for _, b := range r.Bundles {
		f.Bundles = append(f.Bundles, api.FeedBundle{Digest: api.Digest(b.Digest), FirstSeen: b.FirstSeen})
	}
	for _, failure := range r.Failures {
		f.Failures = append(f.Failures, api.FeedFailure(failure))
	}
	return f
}
