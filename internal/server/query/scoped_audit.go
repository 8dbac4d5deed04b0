package query

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/auditlog"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/store"
)

// scopedAuditRead is how many records are examined at a time for a reader with a scope.
const scopedAuditRead = 500

// AuditFor is AuditIn with only the records that a reader may see in the context's scope.
func (s *Service) AuditFor(ctx context.Context, reader audit.Actor, after uint64, p auditlog.Period, limit int) ([]audit.Record, error) {
	if !scope.Of(ctx).Limited() {
		return s.AuditIn(ctx, after, p, limit)
	}
	var out []audit.Record
	for len(out) < limit {
		records, err := s.AuditIn(ctx, after, p, scopedAuditRead)
		if err != nil {
			return nil, err
		}
		readable, err := s.ReadableRecords(ctx, reader, records)
		if err != nil {
			return nil, err
		}
		out = append(out, readable...)
		if len(records) < scopedAuditRead {
			break
		}
		after = records[len(records)-1].Seq
	}
	return out[:min(len(out), limit)], nil
}

// ReadableRecords returns the reader's own records, and those about the hosts, rollouts and stored
// policies in the context's scope. With a scope they have no hashes, which would confirm a guess at what was redacted.
func (s *Service) ReadableRecords(ctx context.Context, reader audit.Actor, records []audit.Record) ([]audit.Record, error) {
	if !scope.Of(ctx).Limited() {
		return records, nil
	}
	subjects, err := s.auditSubjects(ctx, records)
	if err != nil {
		return nil, err
	}
	var out []audit.Record
	for _, r := range records {
		target, readable := subjects.target(r.Entry)
		own := r.Who.Kind == audit.ActorOperator && r.Who.Name == reader.Name
		if readable || own {
			r.Target, r.Key, r.Prev, r.Hash = target, "", "", ""
			out = append(out, r)
		}
	}
	return Redact(ctx, s, out)
}

// auditSubjects is what a scope has of the things that some records mention.
type auditSubjects struct {
	hosts, rollouts map[string]bool
	// policies has the time at which each was applied. Before it, the name may have been another team's.
	policies map[string]time.Time
}

// rolloutOf returns the ID of the rollout that an entry is about, or "".
func rolloutOf(e audit.Entry) string {
	target, _ := e.Shown()
	first, _, _ := strings.Cut(target, " ")
	id := strings.TrimSuffix(first, ":")
	if strings.HasPrefix(e.What, "policy.") || !state.IsID(id) {
		return ""
	}
	return id
}

// target returns an entry's target as the scope may read it, and reports whether it may read the entry.
func (x auditSubjects) target(e audit.Entry) (string, bool) {
	const clockSlack = 10 * time.Second // between the time of a change and that of its entry
	if strings.HasPrefix(e.What, "policy.") {
		applied, readable := x.policies[e.Target]
		return e.Target, readable && e.When.After(applied.Add(-clockSlack))
	}
	id := rolloutOf(e)
	byOwnHost := e.Who.Kind == audit.ActorHost && x.hosts[e.Who.Name]
	if x.rollouts[id] || x.hosts[e.Target] || byOwnHost {
		return e.Target, true
	}
	own := slices.DeleteFunc(strings.Fields(e.Target), func(word string) bool { return !x.hosts[word] })
	if id == "" || len(own) == 0 {
		return e.Target, false
	}
	return id + ": " + strings.Join(own, " "), true // a wider rollout has changed these hosts, among others
}

func (s *Service) auditSubjects(ctx context.Context, records []audit.Record) (auditSubjects, error) {
	type found struct {
		auditSubjects
		archived []string
		stored   map[string]state.StoredPolicy
	}
	sc := scope.Of(ctx)
	seen, err := loop.Look(ctx, s.loop, func(f *loop.Fleet) (found, error) {
		seen := found{auditSubjects{map[string]bool{}, map[string]bool{}, map[string]time.Time{}}, nil, map[string]state.StoredPolicy{}}
		for _, r := range records {
			for _, word := range append(strings.Fields(r.Target), r.Who.Name) {
				seen.hosts[word] = f.Hosts.Host(fleet.HostID(word)).In(sc)
			}
			if p := f.State.Standing[r.Target]; p != nil {
				seen.stored[r.Target] = *p
			}
			if id := rolloutOf(r.Entry); f.State.Rollout(id) != nil {
				seen.rollouts[id] = rolloutIn(f, sc, id) != nil
			} else if id != "" && !slices.Contains(seen.archived, id) {
				seen.archived = append(seen.archived, id)
			}
		}
		return seen, nil
	})
	if err != nil {
		return auditSubjects{}, err
	}
	for name, p := range seen.stored {
		if PolicyInScope(ctx, p.Text) {
			seen.policies[name] = p.Applied
		}
	}
	for _, id := range seen.archived {
		_, err := s.retired(ctx, id)
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			return auditSubjects{}, err
		}
		seen.rollouts[id] = err == nil
	}
	return seen.auditSubjects, nil
}

// PolicyInScope reports whether a policy can select only hosts in the context's scope.
func PolicyInScope(ctx context.Context, text string) bool {
	sc := scope.Of(ctx)
	if !sc.Limited() {
		return true
	}
	p, err := policy.Outline([]byte(text))
	return err == nil && sc.Covers(p.Select)
}
