package fixcmd

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/server/view"
)

// NewUnblock returns "afloat unblock".
func NewUnblock() *cobra.Command {
	cmd := &cobra.Command{Use: "unblock [BLOCK...]", Short: "List the blocked versions, or let rollouts use one again",
		Long: `List the blocked versions, or let rollouts use one again.

afloat blocks a version that you undo or revert, or that fails on hosts. BLOCK is a name
from the list, a package, or the ID of a rollout for all of its blocks. The next run of a
policy then installs the version again; "afloat fix" does so now.

A version that is only suspected needs no unblock: the next run tries it again by itself,
up to three times. The list gives the proof of each block, and when it is tried again.`,
		Example: `  afloat unblock
  afloat unblock nginx --reason "the health check itself was broken"
  afloat unblock sudo --select name=web-1`}
	var req api.UnblockRequest
	socket := cmdutil.ServerFlag(cmd)
	cmd.Flags().StringVar(&req.Select, "select", "", "lift only the blocks that bind no host outside this `selector`")
	cmd.Flags().StringVar(&req.Reason, "reason", "", "reason to record in the audit log")
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		switch err := checkSelect(cmd, req.Select); {
		case err != nil:
			return err
		case len(names) > 0:
			return unblock(cmd, cmdutil.Dial(*socket), req, names)
		case req != api.UnblockRequest{}:
			return cmdutil.WithHint(errors.New("--select and --reason need the name of a block"), `run "afloat unblock" to list the blocks`)
		}
		return listBlocks(cmd, cmdutil.Dial(*socket))
	}
	return output.AddFlags(cmd)
}

func listBlocks(cmd *cobra.Command, client *api.Client) error {
	all, err := client.Blocks(cmd.Context())
	if err != nil {
		return err
	}
	if len(all) == 0 {
		return output.Printf(cmd, output.List(all), "Nothing is blocked.\n")
	}
	t := cmdutil.Table{Head: []string{"BLOCK", "HOSTS", "SINCE", "ROLLOUT", "REASON"}}
	for _, b := range all {
		t.Add(b.Name, cmp.Or(view.BlockHosts(b), "all"), cmdutil.When(b.Since), b.Rollout, strings.TrimSuffix(b.Reason+"; "+view.BlockVerdict(b), "; "))
	}
	return cmdutil.Write(cmd, all, t)
}

func unblock(cmd *cobra.Command, client *api.Client, req api.UnblockRequest, names []string) error {
	all := []api.Block{}
	for _, req.Name = range names {
		lifted, err := client.Unblock(cmd.Context(), req)
		if err != nil {
			return err
		}
		all = append(all, lifted...)
		for _, b := range lifted {
			where := ""
			if b.Host != "" {
				where = " on " + b.Host
			} else if b.Select != "" {
				where = " on hosts with " + b.Select
			}
			fmt.Fprintf(output.Messages(cmd), "Unblocked %s%s.\n", b.Name, where)
		}
	}
	return output.Printf(cmd, all, "")
}
