package agentcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/monitoring"
)

func (c *commands) adoptCheck() *cobra.Command {
	return output.AddFlags(&cobra.Command{
		Use:   "adopt-check [NAME]",
		Short: "Add a check of NRPE or Consul to the tests of each update",
		Long: `Copy the command of a check from NRPE's or Consul's configuration to /etc/afloat/probes.d.
An update after which it no longer passes is undone. Without NAME, list the checks.

The command runs as the monitoring's own user, and cannot gain privileges. A warning
counts as a pass. Repeat this command after you change the check, and delete the
file to stop using it.`,
		Example: `  afloat-agent adopt-check
  afloat-agent adopt-check nrpe-check_http`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			checks := monitoringChecks(cmd)
			if len(args) == 1 {
				return c.adopt(cmd, checks, args[0])
			}
			if len(checks) == 0 {
				return output.Printf(cmd, output.List(checks), "NRPE and Consul have no check on this host that afloat can use.\n")
			}
			return output.Printf(cmd, checks, "%s", adoptionAdvice(checks))
		},
	})
}

func monitoringChecks(cmd *cobra.Command) []monitoring.Check {
	return monitoring.Host{Root: "/", Ask: boot.Here}.Checks(cmd.Context())
}

func (c *commands) probeFile(check monitoring.Check) string {
	return filepath.Join(c.folder.Config, "probes.d", check.Name)
}

func (c *commands) adopt(cmd *cobra.Command, checks []monitoring.Check, name string) error {
	i := slices.IndexFunc(checks, func(check monitoring.Check) bool { return check.Name == name })
	if i < 0 {
		return problem.WithHint(fmt.Errorf("NRPE and Consul have no check %q that afloat can use", name), `run "afloat-agent adopt-check" to list them`)
	}
	check, file := checks[i], c.probeFile(checks[i])
	if check.Builtin != "" {
		return problem.WithHint(fmt.Errorf("%s is no command", name), "%s", builtinAdvice(check))
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	if err := safefile.Replace(file, []byte(check.Script()), 0o700); err != nil { // the command may have a password
		return err
	}
	return output.Printf(cmd, output.Change{Kind: "probe", Name: name, Result: "adopted"},
		"Wrote %s. It runs as %s, before and after each change.\n", file, check.User)
}

func builtinAdvice(check monitoring.Check) string {
	return fmt.Sprintf("add %q to standalone.checks, or to the policy's checks", check.Builtin)
}

func adoptionAdvice(checks []monitoring.Check) string {
	var text strings.Builder
	text.WriteString("afloat can use these checks of the host's monitoring to test updates:\n")
	for _, check := range checks {
		if check.Builtin != "" {
			fmt.Fprintf(&text, "  %s: %s\n", check.Name, builtinAdvice(check))
		} else {
			fmt.Fprintf(&text, "  afloat-agent adopt-check %s   # runs as %s\n", check.Name, check.User)
		}
	}
	return text.String()
}

// offerChecks lists the monitoring's checks, unless the administrator has chosen among them, or has set standalone.checks.
func (c *commands) offerChecks(cmd *cobra.Command) {
	checks := monitoringChecks(cmd)
	adopted := slices.ContainsFunc(checks, func(check monitoring.Check) bool {
		_, err := os.Stat(c.probeFile(check))
		return err == nil
	})
	if len(checks) > 0 && !adopted && len(c.settings.Standalone.Checks) == 0 {
		fmt.Fprint(cmd.ErrOrStderr(), adoptionAdvice(checks))
	}
}
