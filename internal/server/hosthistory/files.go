package hosthistory

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/klauspost/compress/zstd"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/store"
)

// Each file is one byte with the format's version, and a zstd frame. All but segments are JSON.
const (
	formatVersion = 1
	maxFileBytes  = 512 << 20 // after decompression

	filePrefix     = "changes-"
	segmentName    = filePrefix + "segment-%020d-%020d" // term and first position
	indexPrefix    = filePrefix + "index-"
	checkpointFile = filePrefix + "checkpoint"
	originsFile    = filePrefix + "origins"
)

// index has the summaries of some segments.
type index map[store.UpdateFile]*summary

// checkpoint has the cursors after the entries before Position.
type checkpoint struct {
	Term     uint64                  `json:"term"`
	Position uint64                  `json:"position"`
	Cursors  map[fleet.HostID]cursor `json:"cursors"`
}

func (f *file) name() store.UpdateFile {
	return store.UpdateFile(fmt.Sprintf(segmentName, f.term, f.first))
}

var (
	errDamaged = errors.New("the file is damaged")

	encoder = sync.OnceValues(func() (*zstd.Encoder, error) {
		return zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(segmentBytes), zstd.WithLowerEncoderMem(true))
	})
	decoder = sync.OnceValues(func() (*zstd.Decoder, error) {
		return zstd.NewReader(nil, zstd.WithDecoderConcurrency(maxReaders), zstd.WithDecoderMaxMemory(maxFileBytes))
	})
)

func (s *Service) write(ctx context.Context, name store.UpdateFile, data []byte) error {
	e, err := encoder()
	if err != nil {
		return err
	}
	return s.cfg.Files.SaveUpdateFile(ctx, name, e.EncodeAll(data, []byte{formatVersion}))
}

func writeJSON[T index | checkpoint | origins](ctx context.Context, s *Service, name store.UpdateFile, v T) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return s.write(ctx, name, data)
}

func (s *Service) read(ctx context.Context, name store.UpdateFile, decode func([]byte) error) error {
	d, err := decoder()
	if err != nil {
		return err
	}
	data, err := s.cfg.Files.LoadUpdateFile(ctx, name)
	if errors.Is(err, jetstream.ErrDigestMismatch) {
		err = errDamaged
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	if len(data) > 0 && data[0] > formatVersion {
		return fmt.Errorf("read %s: version %d (supported: up to %d): a newer release of afloat wrote it; run that release", name, data[0], formatVersion)
	}
	if data, err = d.DecodeAll(data[min(1, len(data)):], nil); err == nil {
		err = decode(data)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w: %w", name, errDamaged, err)
	}
	return nil
}

// readJSON returns the zero value for a file that is missing or damaged: the history works without it.
func readJSON[T index | checkpoint | origins](ctx context.Context, s *Service, name store.UpdateFile) (none T, _ error) {
	var v T
	switch err := s.read(ctx, name, func(data []byte) error { return json.Unmarshal(data, &v) }); {
	case errors.Is(err, errDamaged):
		s.cfg.Log.Warn("ignored a damaged file of the hosts' history; no entry is lost", "err", err)
		return none, nil
	case errors.Is(err, store.ErrNotFound):
		return none, nil
	default:
		return v, err
	}
}

// segmentOf returns a file's entries, without those that a deposed leader has added.
func (s *Service) segmentOf(ctx context.Context, f *file) (seg *segment, err error) {
	if f.segment != nil {
		return f.segment, nil
	}
	err = s.read(ctx, f.name(), func(data []byte) (err error) {
		seg, err = decodeSegment(data)
		return err
	})
	if err != nil {
		return nil, err
	}
	seg.rows = seg.rows[:min(uint64(len(seg.rows)), f.end-f.first)]
	return seg, nil
}
