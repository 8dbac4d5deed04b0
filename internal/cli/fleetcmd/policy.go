package fleetcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

func NewPolicy() *cobra.Command {
	cmd := &cobra.Command{Use: "policy", Short: "Check rollout policies, and help to write them", GroupID: "fleet"}
	check := &cobra.Command{Use: "check POLICY.yaml...", Short: "Read policies as the server does, without one", Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, file := range args {
				source, err := cmdutil.ReadPolicy(file)
				if err != nil {
					return err
				}
				p, err := policy.Parse(policy.WithWaves(source, func(fleet.Selector) int { return 1 }))
				if err != nil {
					return cmdutil.WithHint(fmt.Errorf("%s: %w", file, err), "afloat policy keys lists them all")
				}
				who := "all hosts"
				if !p.Select.All() {
					who = "hosts with " + p.Select.String()
				}
				if _, err := fmt.Fprintf(cmd.OutOrStdout(), "%s: %s for %s\n", file, p.Target, who); err != nil {
					return err
				}
			}
			return nil
		}}
	schema := &cobra.Command{Use: "schema", Short: "Print a JSON schema of policies, for editors", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cmdutil.Write(cmd.OutOrStdout(), "json", policy.Schema(), cmdutil.Table{})
		}}
	keys := &cobra.Command{Use: "keys", Short: "List every key of a policy, with what it means", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			t := cmdutil.Table{Head: []string{"KEY", "MEANING"}}
			addKeys(&t, policy.Keys())
			return t.Write(cmd.OutOrStdout())
		}}
	cmd.AddCommand(check, keys, schema)
	return cmd
}

func addKeys(t *cmdutil.Table, keys []policy.Key) {
	for _, k := range keys {
		t.Add(k.Path, k.Doc)
		addKeys(t, k.Sub)
	}
}
