package store

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"
)

// UpdateFile names a stored file: CVE data, advisories or a part of the fleet's history.
type UpdateFile string

// The files with fixed names.
const (
	KernelCVEs UpdateFile = "kernel"
	Advisories UpdateFile = "advisories"
	FirstSeen  UpdateFile = "first-seen"
)

// Files is the part of a Store that keeps whole files by name.
type Files interface {
	SaveUpdateFile(context.Context, UpdateFile, []byte) error
	LoadUpdateFile(context.Context, UpdateFile) ([]byte, error)
	ListUpdateFiles(ctx context.Context, prefix string) ([]UpdateFile, error)
	DeleteUpdateFile(context.Context, UpdateFile) error
}

// SaveUpdateFile replaces a file.
func (s *Store) SaveUpdateFile(ctx context.Context, name UpdateFile, data []byte) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	if _, err := s.cves.PutBytes(ctx, string(name), data); err != nil {
		return fmt.Errorf("store %s: %w", name, err)
	}
	return nil
}

// LoadUpdateFile returns a file, or ErrNotFound.
func (s *Store) LoadUpdateFile(ctx context.Context, name UpdateFile) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, opLimit)
	defer cancel()
	data, err := s.cves.GetBytes(ctx, string(name))
	if errors.Is(err, jetstream.ErrObjectNotFound) {
		return nil, ErrNotFound
	}
	return data, err
}

// ListUpdateFiles returns the sorted names that start with prefix. It reads each entry from the
// stream's leader, because the object store's own list may come from a replica that lags.
func (s *Store) ListUpdateFiles(ctx context.Context, prefix string) ([]UpdateFile, error) {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	stream, err := s.js.Stream(ctx, "OBJ_AFLOAT_CVES")
	if err != nil {
		return nil, fmt.Errorf("list stored files: %w", err)
	}
	names := map[UpdateFile]bool{}
	for next := uint64(1); ; {
		msg, err := resentStream{stream}.GetMsg(ctx, next, jetstream.WithGetMsgSubject("$O.AFLOAT_CVES.M.>"))
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			return slices.Sorted(maps.Keys(names)), nil
		}
		var info jetstream.ObjectInfo
		if err == nil {
			err = json.Unmarshal(msg.Data, &info)
		}
		if err != nil {
			return nil, fmt.Errorf("list stored files: %w", err)
		}
		if info.Deleted {
			delete(names, UpdateFile(info.Name))
		} else if strings.HasPrefix(info.Name, prefix) {
			names[UpdateFile(info.Name)] = true
		}
		next = msg.Sequence + 1
	}
}

// DeleteUpdateFile removes a file if it exists. It also removes the marker that JetStream leaves,
// because every listing reads those.
func (s *Store) DeleteUpdateFile(ctx context.Context, name UpdateFile) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	if err := s.cves.Delete(ctx, string(name)); err != nil && !errors.Is(err, jetstream.ErrObjectNotFound) {
		return fmt.Errorf("delete %s: %w", name, err)
	}
	const bucket = "AFLOAT_CVES"
	stream, err := s.js.Stream(ctx, "OBJ_"+bucket)
	if err == nil {
		err = stream.Purge(ctx, jetstream.WithPurgeSubject("$O."+bucket+".M."+base64.URLEncoding.EncodeToString([]byte(name))))
	}
	if err != nil {
		return fmt.Errorf("delete %s: %w", name, err)
	}
	return nil
}
