package agentcmd

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// standalone reports whether the host has live patches to keep and no server.
func (c *commands) standalone() bool {
	hasPatches := agent.HasPackagedPatches(bundle.PackagedDir) || agent.KeepsOwnPatches(c.folder)
	return hasPatches && !agent.Joined(c.folder)
}

func (c *commands) sync() *cobra.Command {
	var limit time.Duration
	cmd := &cobra.Command{
		Use:   "sync",
		Short: "Apply the running kernel's packaged live patch, or revert a removed one",
		Long: `Apply the live patch that a package from "afloat bundle export" installed for the running
kernel, or revert it if the package was removed. The packages run this command themselves.

The same checks apply as for "afloat-agent apply". The command fails if the package is
installed and its patch is not active. It does not retry a patch that failed or that the
administrator reverted.`,
		Example: `  afloat-agent sync`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := c.rescue(cmd)
			if err != nil {
				return err
			}
			path, err := l.PackagedPath(bundle.PackagedDir)
			if err != nil {
				return err
			}
			if _, err := os.Stat(path); err == nil && agent.Joined(c.folder) {
				return problem.WithHint(errors.New("cannot apply the packaged live patch: the host has joined a server, which manages its live patches"),
					`remove the package, and roll the bundle out with "afloat bundle add"`)
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), limit)
			defer cancel()
			a, err := l.SyncPackaged(ctx, path, progress(output.Messages(cmd)))
			if _, refused := errors.AsType[*problem.RefusedError](err); refused && a.Phase != wire.PhaseReverting {
				return problem.WithHint(err, `after fixing the cause, retry with "afloat-agent apply --bundle %s"; or downgrade or remove the package`, path)
			}
			if err != nil {
				return err
			}
			a.Reason = cmp.Or(a.Reason, "no live patch package is installed for the running kernel")
			return output.Printf(cmd, localResult{Phase: a.Phase, Reason: a.Reason}, "%s: %s\n", a.Phase, a.Reason)
		},
	}
	flags.DurationVar(cmd.Flags(), &limit, "timeout", 3*time.Minute, "how long to wait for the result")
	return output.AddFlags(cmd)
}
