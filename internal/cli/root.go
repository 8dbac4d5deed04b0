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
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/version"
	"github.com/afloat-project/afloat/internal/cli/buildcmd"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/cli/cvecmd"
	"github.com/afloat-project/afloat/internal/cli/fleetcmd"
	"github.com/afloat-project/afloat/internal/cli/labcmd"
	"github.com/afloat-project/afloat/internal/cli/servercmd"
	"github.com/afloat-project/afloat/internal/cli/simcmd"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Main runs afloat with the process's arguments and returns its exit code.
func Main() int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	root := New()
	root.SetOut(wire.Masked{Raw: os.Stdout})
	root.SetErr(wire.Masked{Raw: os.Stderr})
	return run(ctx, root, root.ErrOrStderr())
}

// New returns the whole command tree.
func New() *cobra.Command {
	root := &cobra.Command{
		Use:           "afloat",
		Short:         "Keep a fleet of Linux hosts patched without taking its services down",
		Version:       version.String(),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.AddGroup(
		&cobra.Group{ID: "build", Title: "From a patch to a bundle:"},
		&cobra.Group{ID: "fleet", Title: "The fleet and its rollouts:"},
		&cobra.Group{ID: "run", Title: "Running afloat:"},
	)
	for _, add := range commands() {
		root.AddCommand(add)
	}
	refuseUnknown(root)
	keepReleasedYAML(root)
	cmdutil.CompleteArguments(root, labcmd.CompleteHosts)
	cmdutil.CompleteFlags(root)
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

// commands lists every subcommand; to add one, write its file and name it here.
func commands() []*cobra.Command {
	return []*cobra.Command{
		servercmd.NewServer(),
		servercmd.NewBackup(),
		servercmd.NewRestore(),
		servercmd.NewCluster(),
		servercmd.NewNetconsole(),
		fleetcmd.NewStatus(),
		servercmd.NewDoctor(),
		fleetcmd.NewWeb(),
		fleetcmd.NewAccess(),
		fleetcmd.NewLogin(),
		fleetcmd.NewLogout(),
		fleetcmd.NewToken(),
		fleetcmd.NewHosts(),
		fleetcmd.NewDebt(),
		cvecmd.NewCVEs(),
		cvecmd.NewShield(),
		cvecmd.NewExposure(),
		fleetcmd.NewBundle(),
		fleetcmd.NewAudit(),
		fleetcmd.NewRollout(),
		fleetcmd.NewPolicy(),
		fleetcmd.NewStop(),
		fleetcmd.NewResume(),
		fleetcmd.NewExplain(),
		simcmd.NewPlan(),
		simcmd.NewSim(),
		simcmd.NewDrill(),
		buildcmd.NewKernel(),
		cvecmd.NewCVE(),
		buildcmd.NewBuild(),
		buildcmd.NewInspect(),
		buildcmd.NewKeygen(),
		buildcmd.NewWithdrawals(),
		buildcmd.NewObjdiff(),
		labcmd.NewLab(),
		version.Command("run", version.Protocols{Current: wire.Protocol, Oldest: wire.OldestProtocol, Wire: wire.Version}),
	}
}

func run(ctx context.Context, root *cobra.Command, stderr io.Writer) int {
	started := false
	root.PersistentPreRun = func(*cobra.Command, []string) { started = true }
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return 0
	}
	if ctx.Err() != nil {
		err = fmt.Errorf("interrupted: %w", err)
	}
	err = explainVerbFirst(root, os.Args[1:], err)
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
		return cmdutil.WithHint(err, "%s --help lists the commands", cmd.CommandPath())
	}
	return cmdutil.WithHint(err, "usage: %s; more with --help", cmd.UseLine())
}
