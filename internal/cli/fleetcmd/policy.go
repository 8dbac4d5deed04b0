package fleetcmd

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

func NewPolicy() *cobra.Command {
	cmd := &cobra.Command{Use: "policy", Short: "Validate policy files, and manage stored policies",
		Long: `Validate policy files, and manage stored policies. A policy is a YAML file that
describes a rollout: its target, hosts, waves and limits. "afloat apply" stores
one on the server, which then runs it.`,
		Example: `  afloat policy check ext4.yaml
  afloat policy list`,
		GroupID: "fleet"}
	check := &cobra.Command{Use: "check FILE|DIR...", Short: "Validate policy files offline",
		Long: `Validate policy files with the server's parser, without contacting a server. A
directory is read as "afloat apply" reads it. To check a policy against your
fleet, run "afloat rollout plan". For a schedule, it prints the next five runs.`,
		Example: `  afloat policy check ext4.yaml`,
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			files, err := policyFiles(args, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			var checked []checkedPolicy
			var broken []error
			from := map[[2]string]string{} // files that were found in a directory, by that and the policy's name
			for _, f := range files {
				file, source := f.path, []byte(f.text)
				p, err := policy.Parse(policy.WithWaves(source, func(fleet.Selector) int { return 1 }))
				if err != nil {
					broken = append(broken, cmdutil.WithHint(fmt.Errorf("%s: %w", file, err), `run "afloat policy keys" to list the valid keys`))
					continue
				}
				if !slices.Contains(args, file) {
					key := [2]string{filepath.Dir(file), p.Name}
					if other, taken := from[key]; taken && other != file {
						broken = append(broken, fmt.Errorf("%s and %s both define the policy %s", other, file, p.Name))
						continue
					}
					from[key] = file
				}
				who := "all hosts"
				if !p.Select.All() {
					who = "hosts with " + p.Select.String()
				}
				if _, err := fmt.Fprintf(output.Messages(cmd), "%s is a valid policy: change %q, for %s\n", file, p.Target, who); err != nil {
					return err
				}
				runs := p.Runs(p.Schedule.Next(cmdutil.Now()))
				if len(runs) > 0 {
					fmt.Fprintf(output.Messages(cmd), "  next runs:\n    %s\n", strings.Join(runTimes(runs), "\n    "))
				}
				for _, warning := range append(p.Warnings(cmdutil.Now()), p.MovedRuns(cmdutil.Now())...) {
					fmt.Fprintf(cmd.ErrOrStderr(), "%s: %s\n", file, warning)
				}
				checked = append(checked, checkedPolicy{file, p.Name, p.Target.String(), p.Select.String(), runs})
			}
			if len(broken) > 0 {
				return errors.Join(broken...)
			}
			return output.Document(cmd, checked)
		}}
	schema := &cobra.Command{Use: "schema", Short: "Print the JSON schema of policies, for editors",
		Example: `  afloat policy schema >policy.schema.json`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return output.Document(cmd, policy.Schema())
		}}
	keys := &cobra.Command{Use: "keys", Short: "List all policy keys and their meaning",
		Example: `  afloat policy keys`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			t := cmdutil.Table{Head: []string{"KEY", "MEANING"}}
			all := flattenKeys(policy.Keys())
			for _, k := range all {
				t.Add(k.Key, k.Meaning)
			}
			return cmdutil.Write(cmd, all, t)
		}}
	cmd.AddCommand(output.AddFlags(check), output.AddFlags(keys), output.AddFlags(schema, output.JSON, output.YAML))
	cmd.AddCommand(storedPolicyCommands()...)
	return cmd
}

// checkedPolicy is one entry in the document of policy check.
type checkedPolicy struct {
	File     string      `json:"file"`
	Name     string      `json:"name"`
	Target   string      `json:"target"`
	Select   string      `json:"select"`
	NextRuns []time.Time `json:"next_runs,omitempty"`
}

// policyKey is one entry in the document of policy keys.
type policyKey struct {
	Key     string `json:"key"`
	Meaning string `json:"meaning"`
}

func flattenKeys(keys []policy.Key) (all []policyKey) {
	for _, k := range keys {
		all = append(append(all, policyKey{k.Path, k.Doc}), flattenKeys(k.Sub)...)
	}
	return all
}
