package servercmd

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/server"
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
	return awaitEnd(s.Ending(), done, endLimit)
}

// endLimit is how long a server may take to end. The process ends then, whatever
// hangs: systemd starts the next one only after that.
const endLimit = 15 * time.Second

func awaitEnd(ending, done <-chan error, limit time.Duration) error {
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
		return fmt.Errorf("forced exit: the server did not shut down within %s: %w", humanize.Duration(limit), cause)
	}
}
