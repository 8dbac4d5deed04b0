package servercmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/pprof"
	"strings"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/statedir"
	"github.com/afloat-project/afloat/internal/server/web"
)

// OpenError means that a single server could not open its state, so no listener was started.
type OpenError struct{ error }

func (e OpenError) Unwrap() error { return e.error }

// Run runs a server until ctx ends. Once the listeners answer, it notifies systemd and then calls
// ready, which may send requests to the server. url is "" unless the server is in a cluster.
func Run(ctx context.Context, config server.Config, listen web.Config, ready func(ctx context.Context, url string)) error {
	announce := func(ctx context.Context, url string) {
		if err := tellReady(); err != nil {
			config.Log.Warn("cannot notify systemd", "err", err)
		}
		ready(ctx, url)
	}
	if config.Cluster != nil {
		return runMember(ctx, config, listen, announce)
	}
	s, err := server.Open(ctx, config)
	if err != nil {
		return OpenError{err}
	}
	for {
		err = serve(ctx, s, listen, announce)
		if !errors.Is(err, server.ErrReopen) {
			return err
		}
		if _, stuck := errors.AsType[forcedExitError](err); stuck {
			return restart(ctx, config.Log, err)
		}
		config.Log.Warn("the disk has room again; reopening the store", "cause", err)
		if s, err = reopen(ctx, config); s == nil {
			return err
		}
		announce = func(context.Context, string) { config.Log.Info("the store works again") }
	}
}

// serve runs a single server until it ends, and closes it.
func serve(ctx context.Context, s *server.Server, listen web.Config, announce func(context.Context, string)) error {
	defer tuneCollector(ctx, s.Enrolled)()
	listen.Server = s
	done := make(chan error, 1) // it may come when nobody waits any more
	go func() {
		var announcing sync.WaitGroup
		err := lead(ctx, s, func(ctx context.Context) error {
			return web.Serve(ctx, listen, func() { announcing.Go(func() { announce(ctx, "") }) })
		})
		announcing.Wait()
		s.Close()
		done <- err
	}()
	return awaitEnd(s.Ending(), done, endLimit, listen.Log)
}

const (
	reopenEvery = 2 * time.Second
	// reopenTries is how often an open may fail on a disk that has room.
	reopenTries = 5
)

// reopen opens a server again, and waits if the disk has filled up meanwhile. It returns no server and no error when ctx ends.
func reopen(ctx context.Context, config server.Config) (*server.Server, error) {
	for tries := 1; ; {
		s, err := server.Open(ctx, config)
		if err == nil {
			return s, nil
		}
		if !statedir.LooksFull(config.Dir) {
			tries++
		}
		if tries > reopenTries {
			return nil, OpenError{err}
		}
		config.Log.Error("cannot reopen the store; retrying", "err", err)
		if !task.Sleep(ctx, reopenEvery) {
			return nil, nil // the server was told to stop
		}
	}
}

// forcedExitError means that a server still holds its state directory and its listeners.
type forcedExitError struct{ error }

func (e forcedExitError) Unwrap() error { return e.error }

// endLimit is how long a server may take to end. The process ends then, whatever
// hangs: systemd starts the next one only after that.
const endLimit = 15 * time.Second

func awaitEnd(ending, done <-chan error, limit time.Duration, log *slog.Logger) error {
	var cause error
	select {
	case err := <-done:
		return err
	case cause = <-ending:
	}
	select {
	case err := <-done:
		return err
	case <-time.After(limit):
		var stacks strings.Builder
		_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1) // a builder does not fail
		log.Error("the shutdown hangs; include this entry in a bug report", "goroutines", stacks.String())
		return forcedExitError{fmt.Errorf("forced exit: the server did not shut down within %s: %w", humanize.Duration(limit), cause)}
	}
}
