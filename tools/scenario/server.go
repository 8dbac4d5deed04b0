package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/version"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/server"
	monitoring "github.com/afloat-project/afloat/internal/server/metrics"
	"github.com/afloat-project/afloat/internal/server/web"
)

// instance is one run of the server, from its start to its stop.
type instance struct {
	*server.Server
	socket string
	client *api.Client
	cancel context.CancelFunc
	group  *errgroup.Group
}

// stateDir returns a new directory, in memory if possible: the server syncs each decision to it.
func stateDir() (string, error) {
	if dir, err := os.MkdirTemp("/dev/shm", "afloat-scenario-"); err == nil {
		return dir, nil
	}
	return os.MkdirTemp("", "afloat-scenario-")
}

// startServer returns once the server answers on its socket.
func startServer(ctx context.Context, dir string, c *clock.Clock, am *alertmanager, prom *prometheus, alone policy.Amount, advisories []string) (_ *instance, err error) {
	var alerts *monitoring.Alerts
	if am != nil {
		if alerts, err = monitoring.OpenAlerts(am.URL); err != nil {
			return nil, err
		}
	}
	var store *monitoring.Store
	if prom.Server != nil {
		if store, err = monitoring.Open(prom.URL); err != nil {
			return nil, err
		}
	}
	log := output.Logger(os.Stderr, slog.LevelError)
	s, err := server.OpenSimulated(ctx, server.Config{Dir: dir, NATSListen: "127.0.0.1:0", Advertise: []string{"127.0.0.1"},
		Advisories: advisories, AdvisoriesEvery: 50 * time.Millisecond, Alone: alone, Alerts: alerts, Metrics: store, Provider: "simulated", RepeatableIDs: true, Version: version.String(), Log: log}, c)
	if err != nil {
		return nil, err
	}
	in := &instance{Server: s, socket: filepath.Join(dir, "afloat.sock")}
	in.client = api.NewSocketClient(in.socket)
	doors, err := web.Open(s, web.Config{State: dir, Listen: []string{"127.0.0.1:0"}, Socket: in.socket, Simulated: true, Log: log})
	if err != nil {
		s.Close()
		return nil, err
	}
	ctx, in.cancel = context.WithCancel(ctx)
	in.group, ctx = errgroup.WithContext(ctx)
	ready := make(chan struct{})
	in.group.Go(func() error { return s.Run(ctx) })
	in.group.Go(func() error { return doors.Run(ctx) })
	in.group.Go(func() error {
		select {
		case <-ctx.Done():
			return nil
		case <-s.Ready():
			return doors.Lead(ctx, s, func() { close(ready) })
		}
	})
	select {
	case <-ready:
		return in, nil
	case <-ctx.Done():
		return nil, errors.Join(ctx.Err(), in.stop())
	}
}

func (in *instance) stop() error {
	in.cancel()
	defer in.Close()
	return in.group.Wait()
}
