package reports

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/server/store"
)

const (
	lastSaveLimit = 5 * time.Second
	maxFileBytes  = 1 << 30 // after decompression
)

// checkpoints are written in turn, so that one may be damaged. Each file is JSON, compressed with gzip.
var checkpoints = [2]store.UpdateFile{"history-1", "history-2"}

// dayFile reuses the name of a day that neither checkpoint lists any more, so nothing has to be deleted.
func dayFile(d history.DayRef) store.UpdateFile {
	return store.UpdateFile(fmt.Sprintf("history-day-%d", d.Seq%(history.KeptDays+2)))
}

func (s *Service) write(ctx context.Context, name store.UpdateFile, data []byte) error {
	return s.files.SaveUpdateFile(ctx, name, compress(data, gzip.BestSpeed))
}

// compressors has idle writers by level. Each takes a megabyte, which is more than most files have.
var compressors = map[int]*sync.Pool{gzip.BestSpeed: {}, gzip.DefaultCompression: {}}

func compress(data []byte, level int) []byte {
	var file bytes.Buffer
	w, idle := compressors[level].Get().(*gzip.Writer)
	if !idle {
		w, _ = gzip.NewWriterLevel(nil, level) // the level is valid, and a buffer takes every write
	}
	defer compressors[level].Put(w)
	w.Reset(&file)
	_, _ = w.Write(data)
	_ = w.Close()
	return file.Bytes()
}

func decompress(file []byte, limit int64) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(file))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(r, limit))
}

// errDamaged marks a file that the store returned, but that cannot be used.
var errDamaged = errors.New("the file is damaged")

func read[T any](ctx context.Context, files store.Files, name store.UpdateFile, decode func([]byte) (*T, error)) (v *T, err error) {
	data, err := files.LoadUpdateFile(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	if data, err = decompress(data, maxFileBytes); err == nil {
		v, err = decode(data)
	}
	switch {
	case errors.Is(err, history.ErrNewer):
		return nil, fmt.Errorf("read %s: %w", name, err)
	case err != nil:
		return nil, fmt.Errorf("read %s: %w: %w", name, errDamaged, err)
	}
	return v, nil
}

// load returns the later checkpoint, with the time since then as a gap. It begins a new history
// only if the store has nothing that a later start could still read.
func (s *Service) load(ctx context.Context, now time.Time) (*history.Recorder, error) {
	var latest *history.Recorder
	var unread error
	for i, name := range checkpoints {
		r, err := read(ctx, s.files, name, history.Decode)
		switch {
		case errors.Is(err, history.ErrNewer):
			return nil, fmt.Errorf("cannot load the history: %w", err)
		case errors.Is(err, store.ErrNotFound):
		case err != nil:
			s.log.Error("cannot load a checkpoint of the history; reports will show what it alone had as unknown", "err", err)
			if !errors.Is(err, errDamaged) {
				unread = cmp.Or(unread, err)
			}
		case latest == nil || r.Revision() > latest.Revision():
			latest, s.next = r, 1-i
		}
	}
	switch {
	case latest != nil:
		latest.Gap(latest.Now(), now)
		return latest, nil
	case unread != nil:
		return nil, fmt.Errorf("cannot load the history; restart the server, or restore a backup: %w", unread)
	}
	return history.NewRecorder(now), nil
}

// loadDays reads the days of a period that are not in memory. A lost day becomes a gap.
func (s *Service) loadDays(ctx context.Context, snap *history.Snapshot, since, until int64) error {
	for i, d := range snap.Days {
		if d.Day != nil || !d.Overlaps(since, until) {
			continue
		}
		day, err := read(ctx, s.files, dayFile(d), func(data []byte) (*history.Day, error) { return snap.DecodeDay(d.Number, data) })
		switch start := d.Number * history.DaySeconds; {
		case errors.Is(err, errDamaged), errors.Is(err, store.ErrNotFound):
			s.log.Error("a day of the history is lost, and is reported as unknown", "day", humanize.Date(timeOf(start)), "err", err)
			snap.Gaps = append(snap.Gaps, history.Gap{From: start, Until: start + history.DaySeconds})
		case err != nil:
			return fmt.Errorf("cannot load the history: %w", err)
		default:
			snap.Days[i].Day = day
			s.record(func(o *history.Observer) { o.Stored(day) })
		}
	}
	return nil
}

// WithSaved saves the history, and saves nothing more until do has returned. A backup runs in it.
func (s *Service) WithSaved(ctx context.Context, do func() error) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	if err := s.save(ctx); err != nil {
		return fmt.Errorf("save the history: %w", err)
	}
	return do()
}

func (s *Service) saveOrWarn(ctx context.Context) {
	if err := s.WithSaved(ctx, func() error { return nil }); err != nil && !errors.Is(err, context.Canceled) {
		s.log.Warn("cannot save the history; after a restart, reports will show the time since the last save as unknown", "err", err)
	}
}

// save writes the finished days before the checkpoint that lists them.
func (s *Service) save(ctx context.Context) error {
	if s.unavailable != nil { // the stored history is unread, and must stay as it is
		return nil
	}
	var snap *history.Snapshot
	if s.record(func(o *history.Observer) { snap = o.Checkpoint() }); snap == nil {
		return nil
	}
	for _, d := range snap.Days[:len(snap.Days)-1] {
		if d.Saved || d.Earliest == history.Open { // an empty day is never read
			continue
		}
		data, err := json.Marshal(d.Day)
		if err == nil {
			err = s.write(ctx, dayFile(d), data)
		}
		if err != nil {
			return err
		}
		s.record(func(o *history.Observer) { o.Stored(d.Day) })
	}
	data, err := snap.Encode()
	if err == nil {
		err = s.write(ctx, checkpoints[s.next], data)
	}
	if err == nil {
		s.next = 1 - s.next
	}
	return err
}
