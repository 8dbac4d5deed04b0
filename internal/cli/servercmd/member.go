package servercmd

import (
	"context"
	"fmt"
	"io"

	"golang.org/x/sync/errgroup"

	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/web"
)

// runMember runs one of several servers on a NATS cluster, until ctx ends.
func runMember(ctx context.Context, out io.Writer, config server.Config, listen web.Config) error {
	m, err := server.JoinCluster(ctx, config)
	if err != nil {
		return err
	}
	defer m.Close()
	doors, err := web.Open(m, listen)
	if err != nil {
		return err
	}
	doors.Follow(m)
	if err := tellReady(); err != nil {
		config.Log.Warn("not told", "err", err)
	}
	fmt.Fprintf(out, "afloat %s serves %s, with the cluster at %s\nsocket: %s\n", config.Version, m.URL(), config.Cluster, listen.Socket)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return doors.Run(ctx) })
	group.Go(func() error {
		return m.Run(ctx, server.Leaders(config, m, func(ctx context.Context, s *server.Server) error { return lead(ctx, doors, s) }))
	})
	return group.Wait()
}

// lead decides for the fleet, and answers, until another server does.
func lead(ctx context.Context, doors *web.Doors, s *server.Server) error {
	group, ctx := errgroup.WithContext(ctx)
	ctx, end := context.WithCancel(ctx)
	group.Go(func() error { defer end(); return s.Run(ctx) })
	group.Go(func() error {
		select {
		case <-ctx.Done():
			return nil
		case <-s.Ready():
			return doors.Lead(ctx, s, func() {})
		}
	})
	return group.Wait()
}
