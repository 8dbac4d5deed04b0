package hosthistory

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"sync"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/store"
)

// query is a valid api.HistoryQuery. An empty list selects everything.
type query struct {
	hosts, names, rollouts []string
	selector               fleet.Selector
	since, until           int64
	// from is the first position.
	from        uint64
	newestFirst bool
}

// match is an entry and its position.
type match struct {
	record
	position uint64
}

func listOf(text string) []string {
	if text == "" {
		return nil
	}
	return []string{text}
}

// parse resolves the host. A name stands for the host that has it now, and for every host while it had it.
func (s *Service) parse(ctx context.Context, in api.HistoryQuery) (q query, err error) {
	q = query{hosts: listOf(in.Host), names: listOf(in.Package), rollouts: listOf(in.Rollout), since: in.Since.Unix(), until: math.MaxInt64}
	if !in.Until.IsZero() {
		q.until = in.Until.Add(-1).Unix() + 1
	}
	if q.selector, err = fleet.ParseSelector(in.Select); err != nil {
		return q, problem.RefuseAs(reason.InvalidRequest, "", "%v", err)
	}
	if in.Host == "" {
		return q, nil
	}
	id, unknown := s.cfg.Hosts.FindHost(ctx, in.Host)
	if unknown == nil {
		q.hosts = append(q.hosts, string(id))
		return q, nil
	}
	if _, refused := errors.AsType[*problem.RefusedError](unknown); !refused {
		return q, unknown
	}
	if former, err := s.newest(ctx, query{hosts: q.hosts, until: math.MaxInt64}, 1); err != nil || len(former) > 0 {
		return q, err
	}
	return q, unknown
}

// named reports whether an item concerns one of some names.
func named(x *api.HistoryItem, names []string) bool {
	byVersion := x.Kind != api.HistoryPackage && (slices.Contains(names, x.From) || slices.Contains(names, x.To))
	return byVersion || slices.Contains(names, x.Name) || slices.Contains(names, x.Source)
}

func (q *query) concerns(f *file) bool {
	if f.end <= q.from {
		return false
	}
	sum := f.summary
	return sum == nil || sum.Newest >= q.since && sum.Oldest < q.until && sum.admits(q.hosts) && sum.admits(q.names) && sum.admits(q.rollouts)
}

func (q *query) selects(e *record) bool {
	ofHost := q.hosts == nil || slices.Contains(q.hosts, e.Host) || slices.Contains(q.hosts, e.HostName)
	ofRollout := q.rollouts == nil || slices.Contains(q.rollouts, e.Rollout)
	return ofHost && ofRollout && e.Time.Unix() >= q.since && e.Time.Unix() < q.until
}

// search returns the matches in one file, oldest first.
func (s *Service) search(ctx context.Context, f *file, q *query) (found []match, err error) {
	select {
	case s.readers <- struct{}{}:
		defer func() { <-s.readers }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	seg, err := s.segmentOf(ctx, f)
	if err != nil {
		return nil, err
	}
	wanted := make([]*api.HistoryItem, len(seg.items))
	for i := range seg.items {
		if q.names == nil || named(&seg.items[i], q.names) {
			wanted[i] = &seg.items[i]
		}
	}
	for i, row := range seg.rows {
		r, m := reader{data: row}, match{position: f.first + uint64(i)}
		seg.head(&r, &m.record)
		if m.position >= q.from && q.selects(&m.record) {
			if seg.rest(&r, &m.record, wanted); q.names == nil || len(m.Items) > 0 {
				found = append(found, m)
			}
		}
		if r.err != nil {
			return nil, fmt.Errorf("read %s: %w", f.name(), r.err)
		}
	}
	return found, nil
}

// searched is the result of search.
type searched struct {
	found []match
	err   error
}

// searchAll searches some files in parallel.
func (s *Service) searchAll(ctx context.Context, files []file, q *query) []searched {
	results := make([]searched, len(files))
	var running sync.WaitGroup
	for i := range files {
		running.Go(func() { results[i].found, results[i].err = s.search(ctx, &files[i], q) })
	}
	running.Wait()
	return results
}

// readable keeps the matches of the selected hosts in the context's scope. Of a rollout beyond the scope, it leaves only the ID.
func (s *Service) readable(ctx context.Context, found []match, sel fleet.Selector) ([]match, error) {
	sc := scope.Of(ctx)
	if everything := !sc.Limited() && sel.All(); everything || len(found) == 0 {
		return found, nil
	}
	ids, covered := make([]fleet.HostID, len(found)), map[string]bool{}
	for i := range found {
		m := &found[i]
		if _, known := covered[m.selector]; !known {
			covered[m.selector] = sc.CoversText(m.selector)
		}
		if ids[i] = fleet.HostID(m.Host); !covered[m.selector] {
			m.Policy, m.RequestedBy = "", ""
		}
	}
	selected, err := s.cfg.Hosts.SelectHosts(ctx, sel, ids)
	return slices.DeleteFunc(found, func(m match) bool {
		_, visible := selected[fleet.HostID(m.Host)]
		return !visible
	}), err
}

// scan passes matches to visit until that returns false. It holds only a few segments at a time.
func (s *Service) scan(ctx context.Context, q query, visit func(*match) bool) error {
	s.mu.Lock()
	files, err := s.snapshot(), s.unavailable
	s.mu.Unlock()
	if err != nil {
		return err
	}
	if q.newestFirst {
		slices.Reverse(files)
	}
	q.since = max(q.since, s.cutoff())
	files = slices.DeleteFunc(files, func(f file) bool { return !q.concerns(&f) })
	var ahead []searched
	for i := range files {
		if len(ahead) == 0 {
			n := 1
			if q.hosts != nil { // one host has few entries in each of many segments
				n = min(i+1, maxReaders, len(files)-i)
			}
			ahead = s.searchAll(ctx, files[i:i+n], &q)
		}
		found, err := ahead[0].found, ahead[0].err
		if ahead = ahead[1:]; errors.Is(err, store.ErrNotFound) && files[i].summary.Newest < s.cutoff() {
			continue // it has expired meanwhile
		}
		if err == nil {
			found, err = s.readable(ctx, found, q.selector)
		}
		if err != nil {
			return fmt.Errorf("cannot read the history of hosts: %w", err)
		}
		if q.newestFirst {
			slices.Reverse(found)
		}
		for j := range found {
			if !visit(&found[j]) {
				return nil
			}
		}
	}
	return nil
}

// All yields the selected entries in the context's scope, oldest first. Like every query, it reads
// the store, and must not run in the event loop.
func (s *Service) All(ctx context.Context, in api.HistoryQuery) iter.Seq2[api.HistoryEntry, error] {
	return func(yield func(api.HistoryEntry, error) bool) {
		q, err := s.parse(ctx, in)
		if err == nil {
			err = s.scan(ctx, q, func(m *match) bool { return yield(m.HistoryEntry, nil) })
		}
		if err != nil {
			yield(api.HistoryEntry{}, err)
		}
	}
}

// Each calls visit with the entries of All, and returns the first error.
func (s *Service) Each(ctx context.Context, in api.HistoryQuery, visit func(api.HistoryEntry) error) error {
	for e, err := range s.All(ctx, in) {
		if err == nil {
			err = visit(e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Page returns up to limit entries of All from a position on, and the position of the next page, or 0.
func (s *Service) Page(ctx context.Context, in api.HistoryQuery, from uint64, limit int) (entries []api.HistoryEntry, next uint64, err error) {
	q, err := s.parse(ctx, in)
	if err != nil {
		return nil, 0, err
	}
	q.from, entries = from, []api.HistoryEntry{}
	err = s.scan(ctx, q, func(m *match) bool {
		if len(entries) == limit {
			next = m.position
			return false
		}
		entries = append(entries, m.HistoryEntry)
		return true
	})
	return entries, next, err
}

// Newest returns the last entries of All, newest first. limit must be positive.
func (s *Service) Newest(ctx context.Context, in api.HistoryQuery, limit int) ([]api.HistoryEntry, error) {
	q, err := s.parse(ctx, in)
	if err != nil {
		return nil, err
	}
	return s.newest(ctx, q, limit)
}

// Latest is Newest for one host.
func (s *Service) Latest(ctx context.Context, host fleet.HostID, limit int) ([]api.HistoryEntry, error) {
	return s.newest(ctx, query{hosts: []string{string(host)}, until: math.MaxInt64}, limit)
}

func (s *Service) newest(ctx context.Context, q query, limit int) (entries []api.HistoryEntry, err error) {
	q.newestFirst = true
	err = s.scan(ctx, q, func(m *match) bool {
		entries = append(entries, m.HistoryEntry)
		return len(entries) < limit
	})
	return entries, err
}
