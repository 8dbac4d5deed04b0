package hosthistory

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/store"
)

// Load reads the stored history, unless it has done so. Queries return its error until a later call succeeds.
func (s *Service) Load(ctx context.Context) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	if s.unavailable == nil { // only Load changes it
		return nil
	}
	err := s.load(ctx)
	if err != nil {
		err = fmt.Errorf("cannot load the history of hosts: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unavailable = err
	return err
}

func (s *Service) load(ctx context.Context) error {
	// The checkpoint comes first, so that the listing has every segment that it covers.
	c, err := readJSON[checkpoint](ctx, s, checkpointFile)
	if err != nil {
		return err
	}
	names, err := s.cfg.Files.ListUpdateFiles(ctx, filePrefix)
	if err != nil {
		return err
	}
	summaries, err := s.loadIndexes(ctx, names)
	if err != nil {
		return err
	}
	known, err := readJSON[origins](ctx, s, originsFile)
	if err != nil {
		return err
	}
	files := segmentsAmong(names)
	deposed := slices.ContainsFunc(files, func(f *file) bool { return f.term > c.Term && f.first < c.Position })
	if deposed || c.Cursors == nil {
		c = checkpoint{Cursors: map[fleet.HostID]cursor{}}
	}
	next, term := c.Position, c.Term
	for _, f := range files {
		f.summary = summaries[f.name()]
		if err := s.replay(ctx, f, c); err != nil {
			return err
		}
		next, term = max(next, f.end), max(term, f.term)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files, s.cursors, s.checked = files, c.Cursors, c.Position
	s.next, s.saved, s.term = next, next, max(term+1, s.cfg.Epoch)
	s.origins.merge(known)
	return nil
}

func (s *Service) loadIndexes(ctx context.Context, names []store.UpdateFile) (index, error) {
	all := index{}
	s.indexes = map[store.UpdateFile][]store.UpdateFile{}
	for _, name := range names {
		if !strings.HasPrefix(string(name), indexPrefix) {
			continue
		}
		some, err := readJSON[index](ctx, s, name)
		if err != nil {
			return nil, err
		}
		maps.Copy(all, some)
		s.indexes[name] = slices.Collect(maps.Keys(some))
	}
	return all, nil
}

// segmentsAmong returns the segments among sorted names. Each ends, at the latest, where a later one
// begins. That cuts off what a deposed leader wrote after its successor had loaded: hosts have sent that again.
func segmentsAmong(names []store.UpdateFile) (files []*file) {
	limit := uint64(math.MaxUint64)
	for _, name := range slices.Backward(names) {
		f := &file{}
		if _, err := fmt.Sscanf(string(name), segmentName, &f.term, &f.first); err == nil {
			f.end, limit = max(f.first, limit), min(f.first, limit)
			files = append(files, f)
		}
	}
	slices.Reverse(files)
	return files
}

// replay completes a file, and moves the cursors of a checkpoint past its entries.
func (s *Service) replay(ctx context.Context, f *file, c checkpoint) error {
	if f.summary != nil {
		if f.end = min(f.end, f.first+f.summary.Entries); f.end <= c.Position {
			return nil
		}
	}
	seg, err := s.segmentOf(ctx, f)
	if errors.Is(err, errDamaged) {
		s.cfg.Log.Error("a part of the hosts' history is damaged, and queries that need it fail; restore a backup", "err", err)
		if f.end = min(f.end, f.first+segmentEntries); f.summary == nil {
			f.summary = &summary{Entries: f.end - f.first, Newest: s.cfg.Clock.Now().Unix()}
		}
		return nil
	}
	if err != nil {
		return err
	}
	f.end = f.first + uint64(len(seg.rows))
	if f.summary, err = summarize(seg); err != nil || f.end <= c.Position {
		return err
	}
	return seg.heads(func(e *record) { c.Cursors[fleet.HostID(e.Host)] = c.Cursors[fleet.HostID(e.Host)].after(e) })
}
