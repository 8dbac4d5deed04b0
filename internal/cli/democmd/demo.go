// Package democmd holds "afloat demo": the real server on a virtual clock, with simulated hosts.
// It plays a month of operations in seconds, and then continues in real time.
package democmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/version"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/web"
)

const loopback = "127.0.0.1"

// NewDemo returns the command "afloat demo".
func NewDemo() *cobra.Command {
	var port uint16
	var withTrouble bool
	cmd := &cobra.Command{
		Use: "demo", Short: "Start a local server with a simulated fleet", Args: cobra.NoArgs,
		Long: `Start a local server with 200 simulated hosts and a month of history, and print a
link that signs you in to its web UI. The fleet is healthy, apart from two problems
for you to solve: an exploited CVE, and an update that failed on its canaries.

The server and its decisions are real. The hosts, package versions, advisories and
CVEs are made up. The hosts follow their orders, so you can start, pause and revert
rollouts. The demo listens only on 127.0.0.1, needs neither root nor a network, and
deletes its data when you stop it.

To patch real virtual machines instead, run "afloat lab demo".`,
		Example: "  afloat demo\n  afloat demo --port 8443\n  afloat demo --troubled",
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGHUP) // a closed terminal also cleans up
			defer stop()
			chosen := healthy
			if withTrouble {
				chosen = troubled
			}
			err := run(ctx, cmd.OutOrStdout(), port, chosen)
			if ctx.Err() != nil {
				return nil
			}
			if errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, syscall.EACCES) && port != 0 {
				return cmdutil.WithHint(err, "choose another --port, or leave it out to use a free one")
			}
			return err
		},
	}
	cmd.Flags().Uint16Var(&port, "port", 0, "port of the web UI on 127.0.0.1 (default: a free one)")
	cmd.Flags().BoolVar(&withTrouble, "troubled", false, "simulate a fleet with many problems: kernel crashes, a bad live patch and offline hosts")
	return cmd
}

// stateDir creates the demo's private directory. It prefers memory, because the server syncs every write.
func stateDir() (string, error) {
	if os.Getenv("TMPDIR") == "" {
		if dir, err := os.MkdirTemp("/dev/shm", "afloat-demo-"); err == nil {
			return dir, nil
		}
	}
	dir, err := os.MkdirTemp("", "afloat-demo-")
	if err != nil {
		return "", cmdutil.WithHint(fmt.Errorf("cannot create the demo's directory: %w", err), "set TMPDIR to a writable directory")
	}
	return dir, nil
}

func run(ctx context.Context, out io.Writer, port uint16, chosen *story) error {
	dir, err := stateDir()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	log, today := output.Logger(os.Stderr, slog.LevelError), time.Now().UTC()
	clock := newVirtualClock(daysBefore(today, historyDays))
	s, err := server.OpenSimulated(ctx, server.Config{Dir: dir, NATSListen: loopback + ":0", Advertise: []string{loopback},
		Version: version.String(), Log: log}, clock.forServer())
	if err != nil {
		return err
	}
	defer s.Close()
	listen := web.Config{State: dir, Listen: []string{net.JoinHostPort(loopback, strconv.Itoa(int(port)))},
		Socket: filepath.Join(dir, cmdutil.SocketName), Simulated: true, Log: log}
	doors, err := web.Open(s, listen)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, "Simulating a month of operations...")
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return s.Run(ctx) })
	group.Go(func() error { return doors.Run(ctx) })
	group.Go(func() error {
		select {
		case <-ctx.Done():
			return nil
		case <-s.Ready():
		}
		d := newDriver(s, clock, chosen, filepath.Join(dir, "demo"+cve.Ext))
		if err := d.playHistory(ctx, today); err != nil {
			return fmt.Errorf("simulate the history: %w", err)
		}
		if err := d.step(ctx, clock.goLive); err != nil {
			return err
		}
		group.Go(func() error { return d.playLive(ctx) })
		return doors.Lead(ctx, s, func() { group.Go(func() error { return greet(ctx, out, listen.Socket, d) }) })
	})
	return group.Wait()
}

func greet(ctx context.Context, out io.Writer, socket string, d *driver) error {
	link, err := api.NewSocketClient(socket).CreateSignInLink(ctx)
	if err != nil {
		return err
	}
	var advice string
	if d.story.advice != nil {
		if advice, err = d.story.advice(ctx, d); err != nil {
			return err
		}
	}
	_, err = fmt.Fprintf(out, `
Sign in to the web UI, and accept its self-signed certificate:
  %s

To use the CLI, run this in another terminal:
  export AFLOAT_SOCKET=%s
  afloat status
  afloat cve list --data %s
  afloat web      # prints another sign-in link
%s
The fleet is simulated. Press Ctrl-C to stop the demo and delete its data.
`, link.URL, socket, d.cveFile, advice)
	return err
}
