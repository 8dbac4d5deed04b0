package labcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/server/replace"
)

func newLabProvider(dir *string) *cobra.Command {
	var runFlags []string
	cmd := &cobra.Command{
		Use:   "provider create|retire|discard",
		Short: "Create or remove a lab machine on behalf of the lab's server",
		Long: `Create or remove a lab machine on behalf of the lab's server.

The server runs this command as its --provider to replace hosts. The lab needs
spare slots: "afloat lab up --spares 1". Input and output are JSON, as described
in docs/how-to/replace-machines.md.`,
		Example: "  afloat lab provider create < request.json",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			l, err := openLab(*dir)
			if err != nil {
				return err
			}
			var r replace.Request
			if err := json.NewDecoder(io.LimitReader(cmd.InOrStdin(), 1<<20)).Decode(&r); err != nil {
				return fmt.Errorf("read the request: %w", err)
			}
			return labHint(provide(cmd.Context(), cmd.OutOrStdout(), lab.Provider{Lab: l, RunFlags: runFlags}, args[0], r))
		},
	}
	cmd.Flags().StringArrayVar(&runFlags, "agent-flag", nil, `flag for "afloat-agent run" on new machines (repeatable)`)
	return cmd
}

func provide(ctx context.Context, out io.Writer, p lab.Provider, what string, r replace.Request) error {
	switch what {
	case "create":
		if r.Join == nil {
			return fmt.Errorf("cannot create a machine: the request has no join field")
		}
		m, err := p.Create(ctx, r)
		if err != nil {
			return err
		}
		return json.NewEncoder(out).Encode(m)
	case "retire":
		return p.Retire(ctx, r)
	case "discard":
		return p.Discard(ctx, r)
	}
	return cmdutil.WithHint(fmt.Errorf("unknown operation %q", what), "use create, retire or discard")
}
