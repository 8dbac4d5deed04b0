package fleetcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

// revokedKey is the result of "afloat access revoke".
type revokedKey struct {
	output.Change
	// Policies were applied with the key, and still run. Suspended are those that the command suspended.
	Policies  []string `json:"policies,omitempty"`
	Suspended []string `json:"suspended_policies,omitempty"`
}

func newAccessRevoke(socket *string) *cobra.Command {
	cmd := &cobra.Command{Use: "revoke KEY", Short: "Revoke an API key",
		Long: `Revoke an API key, given by its name or ID, and list the stored policies that were
last applied with it. They keep running unless you add --suspend-policies.`,
		Example: `  afloat access revoke laptop
  afloat access revoke ci --suspend-policies`,
		Args: cobra.ExactArgs(1)}
	suspend := cmd.Flags().Bool("suspend-policies", false, "also suspend the stored policies that were applied with the key")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, ctx := cmdutil.Dial(*socket), cmd.Context()
		// The list comes first, because the caller may be using this key. Its failure must not delay the revocation.
		id, policies, listErr := policiesOfKey(ctx, c, args[0])
		if err := c.RevokeKey(ctx, args[0]); err != nil {
			return err
		}
		done := revokedKey{Change: output.Change{Kind: "key", Name: args[0], Result: "revoked"}, Policies: policies}
		var err error
		if listErr != nil {
			err = cmdutil.WithHint(fmt.Errorf("the key is revoked, but its policies cannot be listed: %w", listErr), `run "afloat policy list -o json", and look for the key in "by"`)
		}
		for *suspend && err == nil && len(done.Policies) > 0 {
			if _, err = c.ControlPolicy(ctx, done.Policies[0], "suspend", "API key "+id+" was revoked"); err == nil {
				done.Suspended, done.Policies = append(done.Suspended, done.Policies[0]), done.Policies[1:]
			}
		}
		return errors.Join(output.Printf(cmd, done, "%s", done.text(id)), err)
	}
	return output.AddFlags(cmd)
}

// policiesOfKey returns the ID of a key, and the policies that it applied and that are not suspended.
func policiesOfKey(ctx context.Context, c *api.Client, key string) (id string, names []string, err error) {
	keys, err := c.Keys(ctx)
	i := slices.IndexFunc(keys, func(k api.Key) bool { return k.ID == key || k.Name == key && k.State != api.KeyRevoked })
	if err != nil || i < 0 {
		return "", nil, err
	}
	all, err := c.Policies(ctx)
	for _, p := range all {
		if p.KeyID == keys[i].ID && p.State != api.PolicySuspended {
			names = append(names, p.Name)
		}
	}
	return keys[i].ID, names, err
}

func (r revokedKey) text(id string) string {
	text := "key " + r.Name + " is revoked\n"
	if n := len(r.Suspended); n > 0 {
		text += fmt.Sprintf("suspended %s: %s\nrollouts that have started continue; to abort them, run \"afloat policy stop NAME\"\n", humanize.Plural(n, "its policy", "its policies"), strings.Join(r.Suspended, ", "))
	}
	if n := len(r.Policies); n > 0 {
		text += fmt.Sprintf("%s that it applied %s running: %s\nto suspend %s, run \"afloat access revoke %s --suspend-policies\"\n",
			humanize.Plural(n, "a policy", "policies"), humanize.Plural(n, "keeps", "keep"), strings.Join(r.Policies, ", "), humanize.Plural(n, "it", "them"), id)
	}
	return text
}
