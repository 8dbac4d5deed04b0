package fleetcmd

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

func newAccessTighten(socket *string) *cobra.Command {
	cmd := &cobra.Command{Use: "tighten [KEY...]", Short: "End the wider rights of API keys and socket users from an earlier release",
		Long: `End the wider rights of API keys that an earlier release created. Until then, such
a key reads all hosts whatever its --select, and needs no second operator to
revert a security fix, accept a missing fix or approve a wave.

On a server that was upgraded straight from release 0.2.0 or earlier, the users of
the local socket need no second operator for these either, until --socket-users.

"afloat server doctor" lists both. Tightening cannot be undone.`,
		Example: `  afloat access tighten ci
  afloat access tighten --all --socket-users`}
	all := cmd.Flags().Bool("all", false, "tighten every valid key that still has the wider rights")
	socketUsers := cmd.Flags().Bool("socket-users", false, "tighten the users of the server's local socket")
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		both, nothing := *all && len(names) > 0, !*all && len(names) == 0 && !*socketUsers
		if both || nothing {
			return cmdutil.WithHint(errors.New("expected either the names of keys or --all, or --socket-users"), `run "afloat access list" to see the keys`)
		}
		client := cmdutil.Dial(*socket)
		if *all {
			keys, err := client.Keys(cmd.Context())
			if err != nil {
				return err
			}
			for _, k := range keys {
				if k.Legacy && k.State == api.KeyValid {
					names = append(names, k.ID)
				}
			}
		}
		tightened, text := []api.Key{}, new(strings.Builder)
		for _, name := range names {
			k, err := client.TightenKey(cmd.Context(), name)
			if err != nil {
				return err
			}
			tightened = append(tightened, k)
			fmt.Fprintf(text, "key %s (%s) is tightened\n", k.Name, k.ID)
		}
		if *socketUsers {
			if err := client.TightenSocketUsers(cmd.Context()); err != nil {
				return err
			}
			text.WriteString("the users of the local socket are tightened\n")
		}
		return output.Printf(cmd, tightened, "%s", cmp.Or(text.String(), "no key needs tightening\n"))
	}
	return output.AddFlags(cmd)
}
