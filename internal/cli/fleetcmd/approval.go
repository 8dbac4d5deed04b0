package fleetcmd

import (
	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

// NewApproval returns the commands for the changes that await a second operator.
func NewApproval() *cobra.Command {
	cmd := &cobra.Command{Use: "approval", Short: "Manage the changes that await a second operator",
		Long: `Confirm or cancel changes that await a second operator.

If the server has "alone" set, a revert or an acceptance that concerns more hosts
waits as a request. An urgent revert and the withdrawal of a bundle run at once,
and stay in "afloat status" until a second operator confirms them.`,
		Example: `  afloat approval list
  afloat approval confirm c1`}
	socket := cmdutil.ServerFlag(cmd)
	cmd.AddCommand(newApprovalList(socket), newApprovalConfirm(socket), newApprovalCancel(socket))
	return cmd
}

func newApprovalList(socket *string) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the changes that await a second operator", Example: "  afloat approval list", Args: cobra.NoArgs}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		all, err := cmdutil.Dial(*socket).Approvals(cmd.Context())
		if err != nil {
			return err
		}
		t := cmdutil.Table{Head: []string{"ID", "CHANGE", "STATE", "HOSTS", "BY", "WHEN", "REASON"}}
		for _, a := range all {
			state, hosts := "waiting", "all"
			if a.Done {
				state = "carried out"
			}
			if a.Select != "" {
				hosts = a.Select
			}
			t.Add(a.ID, a.Change, state, hosts, a.By, cmdutil.When(a.At), a.Reason)
		}
		return cmdutil.Write(cmd, all, t)
	}
	return output.AddFlags(cmd)
}

func newApprovalConfirm(socket *string) *cobra.Command {
	cmd := &cobra.Command{Use: "confirm APPROVAL", Short: "Confirm another operator's request or urgent change",
		Example: `  afloat approval confirm c1 --reason "agreed in incident 4711"`, Args: cobra.ExactArgs(1)}
	why := cmd.Flags().String("reason", "", "reason to record in the audit log")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		a, err := cmdutil.Dial(*socket).ConfirmApproval(cmd.Context(), args[0], *why)
		if err != nil {
			return err
		}
		result := "confirmed and carried out"
		if a.Done {
			result = "confirmed"
		}
		return output.Printf(cmd, a, "%s is %s: %s\n", a.ID, result, a.Change)
	}
	return output.AddFlags(cmd)
}

func newApprovalCancel(socket *string) *cobra.Command {
	cmd := &cobra.Command{Use: "cancel APPROVAL", Short: "Remove a request that has not been carried out", Example: "  afloat approval cancel c1", Args: cobra.ExactArgs(1)}
	why := cmd.Flags().String("reason", "", "reason to record in the audit log")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		a, err := cmdutil.Dial(*socket).CancelApproval(cmd.Context(), args[0], *why)
		if err != nil {
			return err
		}
		return output.Printf(cmd, a, "%s is canceled: %s\n", a.ID, a.Change)
	}
	return output.AddFlags(cmd)
}

func newPolicyApprove() *cobra.Command {
	cmd := &cobra.Command{Use: "approve POLICY", Short: "Approve a stored policy's text for all its rollouts",
		Long: `Approve the text of a policy that another operator has applied. Its rollouts then need
no second operator until the text changes. A rollout that waits for one is resumed.

With --revision, the approval is refused if the text has changed since you read
it with "afloat policy show".`,
		Example: "  afloat policy approve weekly-security", Args: cobra.ExactArgs(1)}
	socket := cmdutil.ServerFlag(cmd)
	var req api.ApprovePolicyRequest
	cmd.Flags().StringVar(&req.Revision, "revision", "", "revision that you have reviewed")
	cmd.Flags().StringVar(&req.Reason, "reason", "", "reason to record in the audit log")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		p, err := cmdutil.Dial(*socket).ApprovePolicy(cmd.Context(), args[0], req)
		if err != nil {
			return err
		}
		return output.Printf(cmd, p, "policy %s is approved until its text changes\n", p.Name)
	}
	return output.AddFlags(cmd)
}

// approvalOf describes whether a second operator has approved a policy. It is "" if none is needed.
func approvalOf(p api.StoredPolicy) string {
	switch {
	case p.ApprovedBy != "":
		return "by " + p.ApprovedBy
	case p.NeedsApproval:
		return `needed; a second operator must run "afloat policy approve ` + p.Name + " --revision " + p.Revision + `"`
	}
	return ""
}
