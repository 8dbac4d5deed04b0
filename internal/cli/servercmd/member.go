package servercmd

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/web"
)

// runMember runs one of several servers on a NATS cluster, until ctx ends.
func runMember(ctx context.Context, config server.Config, listen web.Config, ready func(context.Context, string)) error {
	m, err := server.JoinCluster(ctx, config)
	if err != nil {
		return err
	}
	defer m.Close()
	defer tuneCollector(ctx, m.Enrolled)()
	doors, err := web.Open(m, listen)
	if err != nil {
		return err
	}
	doors.Follow(m)
	ready(ctx, m.URL())
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return doors.Run(ctx) })
	group.Go(func() error {
		return m.Run(ctx, server.Leaders(config, m, func(ctx context.Context, s *server.Server) error {
			return lead(ctx, s, func(ctx context.Context) error { return doors.Lead(ctx, s, func() {}) })
		}))
	})
	return group.Wait()
}

// lead decides for the fleet, and answers by serve, until it ends or another server leads.
func lead(ctx context.Context, s *server.Server, serve func(context.Context) error) error {
	group, ctx := errgroup.WithContext(ctx)
	ctx, end := context.WithCancel(ctx)
	group.Go(func() error { defer end(); return s.Run(ctx) })
	group.Go(func() error {
		select {
		case <-ctx.Done():
			return nil
		case <-s.Ready():
			return serve(ctx)
		}
	})
	return group.Wait()
}
