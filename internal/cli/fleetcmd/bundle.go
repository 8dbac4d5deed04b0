package fleetcmd

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/buildcmd"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

func NewBundle() *cobra.Command {
	cmd := &cobra.Command{Use: "bundle", Short: "Build live patch bundles and manage the catalog",
		Long: `Build live patch bundles and manage the server's catalog. A bundle is a signed
live patch for one exact kernel.`,
		Example: `  afloat bundle add out.afloat
  afloat bundle list`,
		GroupID: "fleet"}
	socket := cmdutil.ServerFlag(cmd)
	cmd.AddCommand(newBundleAdd(socket), newBundleList(socket), newBundleWithdraw(socket), newBundleAllow(socket))
	return cmd
}

func newBundleAdd(socket *string) *cobra.Command {
	cmd := &cobra.Command{
		Use: "add FILE...", Short: "Add bundles or a withdrawal list to the catalog",
		Long: `Add signed bundles, or a publisher's withdrawal list, to the server's catalog.
Adding a bundle does not start a rollout.`,
		Example: `  afloat bundle add out.afloat
  afloat bundle add publisher.withdrawals`,
		Args: cobra.MinimumNArgs(1),
	}
	output.AddFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		added := []api.Bundle{}
		for _, name := range args {
			file, err := input.Bytes(name, bundle.MaxFile)
			if err != nil {
				return fmt.Errorf("read bundle: %w", err)
			}
			if bundle.IsWithdrawals(file) {
				if err := buildcmd.AddWithdrawals(cmd, cmdutil.Dial(*socket), file); err != nil {
					return fmt.Errorf("%s: %w", name, err)
				}
				continue
			}
			b, err := cmdutil.Dial(*socket).AddBundle(cmd.Context(), file)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			added = append(added, b)
		}
		if len(added) == 0 && !output.Structured(cmd) {
			return nil // lists of withdrawals only, which have said so
		}
		return cmdutil.Write(cmd, added, bundleTable(added))
	}
	return cmd
}

func bundleTable(bundles []api.Bundle) cmdutil.Table {
	t := cmdutil.Table{Head: []string{"DIGEST", "NAME", "KERNEL", "STATE", "SIZE", "CVES", "REBOOT", "BOOT-TEST", "ADDED", "CHANGES"}}
	for _, b := range bundles {
		var changes []string
		for _, f := range b.Manifest.Functions {
			changes = append(changes, f.Name)
		}
		bootTest := "not run" // from the manifest, because older servers omit b.BootTest
		if bundle.BootTestPassed(b.Manifest.Evidence.BootTest) {
			bootTest = "passed"
		}
		state := string(b.State)
		if b.Suspect {
			state = "suspect"
		}
		t.Add(b.Digest.Short(), b.Manifest.Name, b.Manifest.Kernel.String(), state,
			fmt.Sprint(b.Size), strings.Join(b.Manifest.CVEs, ","), string(b.Manifest.Reboot), bootTest, cmdutil.When(b.Added), humanize.List(changes, 3, len(changes)))
	}
	return t
}

func newBundleList(socket *string) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the bundles in the catalog",
		Long: `List the bundles in the catalog.

A bundle is suspect if hosts crashed with its patch set, usually on another
kernel. Only a policy that names the set gets it. -o json gives the reason.`,
		Example: `  afloat bundle list`,
		Args:    cobra.NoArgs}
	output.AddFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		bundles, err := cmdutil.Dial(*socket).Bundles(cmd.Context())
		if err != nil {
			return err
		}
		return cmdutil.Write(cmd, bundles, bundleTable(bundles))
	}
	return cmd
}

func newBundleWithdraw(socket *string) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use: "withdraw BUNDLE", Short: "Withdraw a bundle permanently",
		Long: `Withdraw a bundle, given by name or digest. Rollouts that applied it are reverted,
and every host refuses it from then on. This cannot be undone.`,
		Example: `  afloat bundle withdraw 2026-11-ext4 --reason "corrupts data"`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			b, err := cmdutil.Dial(*socket).WithdrawBundle(cmd.Context(), args[0], reason)
			if err != nil {
				return err
			}
			return cmp.Or(output.Printf(cmd, b, "bundle %s (%s) is withdrawn\n", b.Digest.Short(), b.Manifest.Name), notFollowed(b.Shards))
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason to record in the audit log")
	return output.AddFlags(cmd)
}

func newBundleAllow(socket *string) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use: "allow BUNDLE... --reason WHY", Short: "Unblock a reverted bundle or other target (older form of afloat unblock)",
		Long: `Unblock a reverted bundle, kernel, module or package update, so that a new rollout can use it.

A revert blocks its target, whether the gate or an operator started it. Give the
ID of the reverted rollout, a patch set's name, a digest, or a target such as
"kernel 6.1.192-2". For package updates, you can also give a source package or
SOURCE=VERSION. A rollout's ID lifts all of its blocks. Several names are
unblocked in order, up to the first error. A withdrawn bundle cannot be unblocked.`,
		Example: `  afloat bundle allow 2026-11-ext4 --reason "the crash was a bad disk"
  afloat bundle allow "kernel 6.1.192-2" --reason "the racks had lost power"
  afloat bundle allow r7 --reason "the health check itself was broken"`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			client := cmdutil.Dial(*socket)
			for i, name := range args {
				if err := client.AllowTarget(cmd.Context(), name, reason); err != nil && i > 0 {
					return fmt.Errorf("unblocked only %s: %w", strings.Join(args[:i], ", "), err)
				} else if err != nil {
					return err
				}
			}
			names := strings.Join(args, ", ")
			return output.Printf(cmd, output.Change{Kind: "target", Name: names, Result: "allowed"}, "%s can be rolled out again\n", names)
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason to record in the audit log")
	return output.AddFlags(cmd)
}
