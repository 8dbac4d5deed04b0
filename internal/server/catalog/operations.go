package catalog

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/notify"
)

const (
	// DefaultInterval is the time between refreshes, unless the feed was added with another.
	DefaultInterval = 10 * time.Minute
	// MaxFeeds is the number of feeds that a server can follow.
	MaxFeeds = 16

	maxInterval = 24 * time.Hour
	maxSource   = 2048
	// awaitLimit is how long a request waits for its refresh.
	awaitLimit = 20 * time.Second
)

var namePattern = lazy.Regexp(`^[A-Za-z0-9][A-Za-z0-9_-]{0,63}$`)

// List returns the feeds, sorted by name.
func (s *FeedService) List() []api.Feed {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := []api.Feed{}
	for _, name := range slices.Sorted(maps.Keys(s.feeds)) {
		f := s.feeds[name]
		one := f.describe(s.Now())
		one.Checked, one.Refreshing = f.checked.UTC(), f.requested || f.cancel != nil
		out = append(out, one)
	}
	return out
}

// Get returns one feed.
func (s *FeedService) Get(name string) (api.Feed, error) {
	for _, f := range s.List() {
		if f.Name == name {
			return f, nil
		}
	}
	return api.Feed{}, problem.RefuseAs(reason.NotFound, `run "afloat feed list"`, "feed %.100q not found", name)
}

// Alerts returns a message for each feed that needs attention.
func (s *FeedService) Alerts(now time.Time) (out []notify.Message) {
	for _, f := range s.List() {
		if NeedsAttention(f.State) {
			out = append(out, notify.FeedFailed(f.Name, reason.Code(f.Code), f.Reason, now))
		}
	}
	return out
}

// Add follows a feed, and returns it after its first refresh. It refuses a source whose index cannot
// be read or verified. A new feed may have no index yet, because its publisher needs the server first.
func (s *FeedService) Add(ctx context.Context, who audit.Actor, req api.AddFeedRequest) (api.Feed, error) {
	err := s.Audited(ctx, who, "feed.add", wire.Line(req.Name, maxText), func() (string, error) {
		r, err := s.recordFor(req)
		if err != nil {
			return "", err
		}
		if _, _, err := (&refresh{FeedService: s, record: r}).verify(ctx); err != nil && (!errors.Is(err, errMissing) || r.Mark.Counter > 0) {
			why := findingOf(err)
			return "", problem.RefuseAs(why.Code, why.hint(), "cannot add feed %s: %s", r.Name, why.Text)
		}
		s.writing.Lock()
		defer s.writing.Unlock()
		if r, err = s.recordFor(req); err != nil { // again, because a refresh may have ended meanwhile
			return "", err
		}
		return fmt.Sprintf("%s, key %s, every %s", displaySource(r.Source), bundle.KeyID(r.Key), r.Interval),
			s.save(context.WithoutCancel(ctx), &follower{requested: true}, r)
	})
	if err != nil {
		return api.Feed{}, err
	}
	return s.await(ctx, req.Name)
}

// recordFor validates a request. A feed that exists keeps what it has seen.
func (s *FeedService) recordFor(req api.AddFeedRequest) (record, error) {
	key, err := bundle.ParsePublicKey([]byte(req.Key))
	_, errSource := openSource(req.Source, s.HTTP)
	seconds := cmp.Or(req.IntervalS, DefaultInterval.Seconds())
	switch {
	case !namePattern().MatchString(req.Name):
		err = fmt.Errorf("invalid name %.100q: expected 1 to 64 letters, digits, hyphens or underscores, starting with a letter or digit", req.Name)
	case len(req.Source) > maxSource:
		err = fmt.Errorf("the source is too long (limit: %d bytes)", maxSource)
	case errSource != nil:
		err = fmt.Errorf("the source is not an absolute path or a usable URL: %w", errSource)
	case seconds < 1 || seconds > maxInterval.Seconds():
		err = fmt.Errorf("invalid interval of %g seconds: expected 1s to 24h", seconds)
	}
	if err != nil {
		return record{}, problem.RefuseAs(reason.InvalidRequest, "", "cannot add feed: %v", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r := record{Name: req.Name, Key: key}
	if f := s.feeds[req.Name]; f != nil {
		r = f.record
	} else if len(s.feeds) >= MaxFeeds {
		return r, problem.RefuseAs(reason.InvalidState, `run "afloat feed remove"`, "cannot add feed: the server already follows %d feeds, which is the limit", MaxFeeds)
	}
	if !slices.ContainsFunc(r.keyring().Known(), func(k ed25519.PublicKey) bool { return k.Equal(key) }) {
		return r, problem.RefuseAs(reason.InvalidState, `choose another name, or run "afloat feed remove `+r.Name+`" first`, "cannot add feed: %s exists with another key", r.Name)
	}
	r.Source, r.Interval = req.Source, time.Duration(seconds*float64(time.Second))
	return r, nil
}

// Refresh reads a feed now, and offers the server again any files that it refused.
func (s *FeedService) Refresh(ctx context.Context, who audit.Actor, name string) (api.Feed, error) {
	err := s.Audited(ctx, who, "feed.refresh", wire.Line(name, maxText), func() (string, error) {
		s.mu.Lock()
		if f := s.feeds[name]; f != nil {
			f.requested = true
		}
		s.mu.Unlock()
		_, err := s.Get(name)
		return "", err
	})
	if err != nil {
		return api.Feed{}, err
	}
	return s.await(ctx, name)
}

// await starts a requested refresh, and waits for it up to awaitLimit.
func (s *FeedService) await(ctx context.Context, name string) (api.Feed, error) {
	select {
	case s.wake <- struct{}{}:
	default:
	}
	ctx, cancel := context.WithTimeout(ctx, awaitLimit)
	defer cancel()
	for {
		if f, err := s.Get(name); !f.Refreshing || !task.Sleep(ctx, 25*time.Millisecond) {
			return f, err
		}
	}
}

// Remove stops following a feed and forgets its counter. What it added stays.
func (s *FeedService) Remove(ctx context.Context, who audit.Actor, name, why string) (was api.Feed, err error) {
	err = s.Audited(ctx, who, "feed.remove", wire.Line(name, maxText), func() (_ string, err error) {
		s.writing.Lock()
		defer s.writing.Unlock()
		if was, err = s.Get(name); err != nil {
			return "", err
		}
		return wire.Line(why, maxText), s.save(context.WithoutCancel(ctx), &follower{}, record{Name: name, Removed: true})
	})
	return was, err
}
