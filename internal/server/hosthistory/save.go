package hosthistory

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/store"
)

// indexEvery is the number of segments in an index file. A start reads at most so many segments.
const indexEvery = 32

// Save stores the new entries, and deletes expired ones.
func (s *Service) Save(ctx context.Context) error {
	return s.WithSaved(ctx, func() error { return nil })
}

// WithSaved saves the history, and writes nothing more until do has returned. A backup runs in it.
func (s *Service) WithSaved(ctx context.Context, do func() error) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	if s.unavailable != nil { // the stored history is unread, and must stay as it is
		return do()
	}
	for _, step := range []func(context.Context) error{s.saveSegments, s.saveOrigins, s.saveIndex, s.prune} {
		if err := step(ctx); err != nil {
			return fmt.Errorf("save the history of hosts: %w", err)
		}
	}
	return do()
}

// saveSegments writes in order, so the store never has an entry without those before it.
func (s *Service) saveSegments(ctx context.Context) (err error) {
	s.mu.Lock()
	if s.open != nil && s.open.full(s.cfg.Clock.Now()) {
		s.open = nil
	}
	files, moved, next, allClosed := s.snapshot(), maps.Clone(s.pending), s.next, s.open == nil
	s.mu.Unlock()
	for i := range files {
		f := &files[i]
		if f.segment == nil {
			continue
		}
		if f.end > s.saved {
			err = s.write(ctx, f.name(), f.segment.encode())
		}
		if closed := allClosed || i < len(files)-1; closed && err == nil {
			f.summary, err = summarize(f.segment)
		}
		if err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, f := range files {
		if f.summary != nil {
			s.files[i].segment, s.files[i].summary = nil, f.summary
		}
	}
	maps.Copy(s.cursors, moved)
	maps.DeleteFunc(s.pending, func(id fleet.HostID, c cursor) bool { return c == moved[id] })
	s.saved = next
	return nil
}

func (s *Service) saveOrigins(ctx context.Context) error {
	s.mu.Lock()
	o := s.origins
	if o.revision == o.saved {
		s.mu.Unlock()
		return nil
	}
	o.ByRollout = maps.Clone(o.ByRollout)
	s.mu.Unlock()
	if err := writeJSON(ctx, s, originsFile, o); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.origins.saved = o.revision
	return nil
}

// summaries returns those of the closed segments.
func (s *Service) summaries() index {
	s.mu.Lock()
	files := s.snapshot()
	s.mu.Unlock()
	all := index{}
	for _, f := range files {
		if f.summary != nil {
			all[f.name()] = f.summary
		}
	}
	return all
}

func (s *Service) saveIndex(ctx context.Context) error {
	fresh := s.summaries()
	for _, names := range s.indexes {
		for _, name := range names {
			delete(fresh, name)
		}
	}
	if len(fresh) < indexEvery {
		return nil
	}
	names := slices.Sorted(maps.Keys(fresh))
	name := indexPrefix + names[0][len(filePrefix):]
	if err := writeJSON(ctx, s, name, fresh); err != nil {
		return err
	}
	s.indexes[name] = names
	return s.saveCheckpoint(ctx)
}

// saveCheckpoint forgets the hosts that have long been without a change. A host without a cursor sends
// its whole log, so a short retention does not apply. It reads the cursors without mu,
// because only the holder of saving changes them.
func (s *Service) saveCheckpoint(ctx context.Context) error {
	if s.checked == s.saved {
		return nil
	}
	kept, cutoff := maps.Clone(s.cursors), min(s.cutoff(), s.cfg.Clock.Now().Add(-DefaultRetention).Unix())
	maps.DeleteFunc(kept, func(_ fleet.HostID, c cursor) bool { return c.At < cutoff })
	if err := writeJSON(ctx, s, checkpointFile, checkpoint{s.term, s.saved, kept}); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cursors, s.checked = kept, s.saved
	return nil
}

// prune deletes the oldest segments while all their entries have expired, and the indexes that have no other.
func (s *Service) prune(ctx context.Context) error {
	s.mu.Lock()
	files, cutoff := s.snapshot(), s.cutoff()
	s.mu.Unlock()
	for _, f := range files {
		if f.summary == nil || f.summary.Newest >= cutoff {
			if f.summary != nil && f.summary.Filter == nil { // it is damaged, so its age is only a bound
				continue
			}
			break
		}
		if f.end > s.checked {
			if err := s.saveCheckpoint(ctx); err != nil {
				return err
			}
		}
		if err := s.cfg.Files.DeleteUpdateFile(ctx, f.name()); err != nil {
			return err
		}
		s.mu.Lock()
		s.files = slices.DeleteFunc(s.files, func(g *file) bool { return g.summary == f.summary })
		s.mu.Unlock()
	}
	kept := s.summaries()
	for name, segments := range s.indexes {
		if slices.ContainsFunc(segments, func(segment store.UpdateFile) bool { return kept[segment] != nil }) {
			continue
		}
		if err := s.cfg.Files.DeleteUpdateFile(ctx, name); err != nil {
			return err
		}
		delete(s.indexes, name)
	}
	return nil
}
