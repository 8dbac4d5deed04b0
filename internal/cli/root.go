// Package cli is the command line of afloat. It assembles the commands of its subpackages, each a
// thin layer over the packages that do the work. Hints for people live in the commands.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/version"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/cli/labcmd"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// useUTC makes commands and the server read and show times in UTC. A timer that NATS starts during
// package initialization may read the pointer meanwhile, for a file time that it discards.
//
//go:norace
func useUTC() { time.Local = time.UTC }

// Main runs afloat with the process's arguments and returns its exit code.
func Main() int {
	useUTC()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	root := newRoot(mountsFor(os.Args[1:]))
	root.SetArgs(expandPlural(root, os.Args[1:]))
	root.SetOut(wire.Masked{Raw: os.Stdout})
	root.SetErr(wire.Masked{Raw: os.Stderr})
	return run(ctx, root, root.ErrOrStderr())
}

// New returns the whole command tree.
func New() *cobra.Command { return newRoot(mounts()) }

func newRoot(commands []mount) *cobra.Command {
	root := &cobra.Command{
		Use:   "afloat",
		Short: "Patch a fleet of Linux hosts without taking its services down",
		Long: `Patch a fleet of Linux hosts without taking its services down.

afloat updates packages, restarts services, reboots hosts and applies kernel live
patches, in waves. It holds or reverts a rollout that harms hosts.`,
		Example: `  # Get started: run the server, then print the command that enrolls a host
  afloat server --advertise afloat.example.org
  afloat token create

  # Schedule updates, check the fleet, and fix one CVE now
  afloat apply policy.yaml
  afloat status
  afloat fix CVE-2024-6387`,
		Version:       version.String(),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	mountCommands(root, commands)
	refuseBuilds(root, runtime.GOARCH)
	refuseUnknown(root)
	refuseSecondSelector(root)
	warnOfSelectors(root)
	acceptHostArguments(root)
	keepReleasedYAML(root)
	cmdutil.CompleteArguments(root, labcmd.CompleteHosts)
	cmdutil.CompleteFlags(root)
	shortenHelp(root)
	return root
}

// refuseUnknown makes a command that only holds others refuse a name that none
// of them has: cobra would print its help and call that a success.
func refuseUnknown(cmd *cobra.Command) {
	for _, c := range cmd.Commands() {
		if c.HasSubCommands() && !c.Runnable() {
			c.Args, c.RunE = cobra.NoArgs, func(c *cobra.Command, _ []string) error { return c.Help() }
		}
		refuseUnknown(c)
	}
}

func run(ctx context.Context, root *cobra.Command, stderr io.Writer) int {
	started := false
	root.PersistentPreRun = func(cmd *cobra.Command, _ []string) {
		started = true
		for _, warning := range flags.NegativeDurations(cmd.Flags()) {
			fmt.Fprintln(stderr, "warning:", warning)
		}
	}
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return 0
	}
	if ctx.Err() != nil {
		err = fmt.Errorf("interrupted: %w", err)
	}
	err = explainVerbFirst(root, os.Args[1:], err)
	if !started {
		err = suggestSubcommand(cmd, err)
	}
	meant := cmp.Or(flags.Meant(err, cmd.Flags()), output.Hint(err))
	if err = flags.Explain(err); meant != "" {
		err = cmdutil.WithHint(err, "%s", meant)
	}
	if _, ok := errors.AsType[*cmdutil.HintError](err); !ok && (!started || strings.HasPrefix(err.Error(), "required flag(s)")) {
		err = misused(cmd, err)
	}
	cmdutil.Report(stderr, err)
	return cmdutil.ExitCode(err)
}

// misused adds how a command is written to a complaint about its command line.
func misused(cmd *cobra.Command, err error) error {
	if cmd.HasSubCommands() && !cmd.HasParent() {
		return cmdutil.WithHint(err, `run "%s --help" to list the commands`, cmd.CommandPath())
	}
	return cmdutil.WithHint(err, "usage: %s; see --help for details", current(cmd).UseLine())
}
