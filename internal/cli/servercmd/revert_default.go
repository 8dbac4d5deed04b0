package servercmd

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

var revertMeanings = map[api.RevertChoice]string{
	api.RevertKeep: "leave a revert running, unless you add --stop-revert",
	api.RevertStop: "stop a revert, unless you add --keep-revert",
}

// NewRevertDefault returns "afloat server revert-default".
func NewRevertDefault() *cobra.Command {
	cmd := &cobra.Command{
		Use: "revert-default [keep|stop]", Short: "Show or set what a pause or an abort does to a revert", Args: cobra.MaximumNArgs(1),
		Long: `Show or set what "afloat rollout pause" and "afloat rollout abort" do to a revert
that is under way, if they have neither --keep-revert nor --stop-revert.

A server that was upgraded straight from release 0.3.0 or earlier starts with
keep, and any other with stop. Changing the setting needs the admin role. It
applies to all servers of a cluster, but each shard has its own.`,
		Example: `  afloat server revert-default
  afloat server revert-default stop --reason "our scripts pass --keep-revert"`,
		ValidArgs: []string{string(api.RevertKeep), string(api.RevertStop)},
	}
	socket, reason := cmdutil.ServerFlag(cmd), cmd.Flags().String("reason", "", "reason to record in the audit log")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		setting, err := showOrSetRevertDefault(cmd, cmdutil.Dial(*socket), args, *reason)
		if refusal, ok := errors.AsType[*api.StatusError](err); ok && refusal.Status == http.StatusNotFound {
			return cmdutil.WithHint(errors.New("the server is too old for this setting"), "upgrade it; release 0.3.1 stops a revert, and earlier ones leave it running")
		}
		if err != nil {
			return err
		}
		return output.Printf(cmd, setting, "%s: \"afloat rollout pause\" and \"abort\" %s\n", setting.Revert, revertMeanings[setting.Revert])
	}
	return output.AddFlags(cmd)
}

func showOrSetRevertDefault(cmd *cobra.Command, client *api.Client, args []string, reason string) (api.RevertDefault, error) {
	if len(args) == 0 {
		return client.RevertDefault(cmd.Context())
	}
	choice := api.RevertChoice(strings.ToLower(args[0]))
	if !choice.Valid() {
		return api.RevertDefault{}, fmt.Errorf("unknown value %q: expected keep or stop", args[0])
	}
	return client.SetRevertDefault(cmd.Context(), api.SetRevertDefaultRequest{Revert: choice, Reason: reason})
}
