package server

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/auditlog"
	"github.com/afloat-project/afloat/internal/server/backup"
	"github.com/afloat-project/afloat/internal/server/cluster"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/statedir"
)

// copying is a backup that waits for the owner: nothing is decided while the store is copied,
// so that all its parts are of one moment.
type copying struct {
	do   func(context.Context) error
	done chan<- loop.Result[struct{}] // takes one without anybody waiting
}

// Backup is a whole state directory as one encrypted file, made while the server goes on. Of
// a cluster it makes one for a server that is alone. The caller closes the file, which has no
// name any more.
func (s *Server) Backup(ctx context.Context, who audit.Actor, to backup.Recipients) (f *os.File, err error) {
	dir, err := os.MkdirTemp(s.cfg.Dir, "backup-")
	if err != nil {
		return nil, fmt.Errorf("create backup: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	err = s.auditor.Act(ctx, who, "server.backup", "", func() (string, error) {
		done := make(chan loop.Result[struct{}], 1)
		c := copying{func(ctx context.Context) error {
			return s.Reports.WithSaved(ctx, func() error {
				return s.History.WithSaved(ctx, func() error {
					return s.exposure.Paused(func() error { return s.copyTo(ctx, dir) })
				})
			})
		}, done}
		if err := tell(ctx, s, func(o *owner) { o.copies, o.dirty = append(o.copies, c), true }); err != nil {
			return "", err
		}
		if _, err := loop.Await(ctx, s.Reader, done); err != nil {
			return "", err
		}
		f, err = backup.Seal(dir, to)
		return "", err
	})
	return f, err
}

// copy begins the backup that has waited longest, and says whether there was one.
func (o *owner) copy(ctx context.Context) bool {
	if len(o.copies) == 0 {
		return false
	}
	c := o.copies[0]
	o.copies = o.copies[1:]
	o.request(ctx, func(ctx context.Context) func() error {
		err := c.do(ctx)
		c.done <- loop.Result[struct{}]{Err: err}
		return func() error { return nil } // it is the asker's trouble
	}, func() {})
	return true
}

// copyTo makes a state directory that is as this server's.
func (s *Server) copyTo(ctx context.Context, dir string) error {
	if err := errors.Join(s.recorder.Flush(ctx), s.brake.SaveHere()); err != nil { // a new leader knows of a stop from the cluster alone
		return err
	}
	to, err := statedir.Open(dir)
	if err != nil {
		return err
	}
	defer to.Close()
	to.Identity = s.identity
	if err := to.Fill(ctx, s.topology.Resources().Storage, s.log, func(string, uint64) {}); err != nil {
		return err
	}
	for _, name := range []string{"identity.json", enrol.KeysFile, cluster.FileName, auditlog.HeadFile} {
		if data, err := s.dir.Root.ReadFile(name); err == nil {
			if err := durable.WriteIn(to.Root, name, data, 0o600); err != nil {
				return err
			}
		} else if !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return s.store.CopyBundles(ctx, to.Bundles)
}
