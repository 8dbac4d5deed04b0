package fleetcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// checkedHost is the outcome for one host. Result is one of the constants below, or the
// api.HostCheckState of a host that was not asked.
type checkedHost struct {
	ID     string            `json:"id"`
	Name   string            `json:"name"`
	Agent  string            `json:"agent,omitempty"`
	Result string            `json:"result"`
	Checks []api.CheckResult `json:"checks,omitempty"`
}

const (
	checkPassed   = "passed"
	checkFailed   = "failed"
	checkTimedOut = "timeout"
)

// uncheckedCauses explains each result without checks.
var uncheckedCauses = map[string]string{
	string(api.HostCheckOffline):     "the host is offline",
	string(api.HostCheckAgentTooOld): "the agent is too old to check itself; upgrade afloat-agent",
	checkTimedOut:                    "the agent did not answer in time; check that it runs, or raise --timeout",
}

func newHostsCheck(socket *string) *cobra.Command {
	cmd := &cobra.Command{
		Use: "check [HOST...]", Short: "Test whether agents can patch their hosts",
		Long: `Have each agent test its own abilities from inside its service: loading modules,
signatures, health checks, the package manager, the boot loader, hooks and draining.
It also runs the checks of "afloat-agent preflight". Nothing on the hosts is changed.

Without hosts or --select, all hosts are checked. -o wide adds the details of
the checks that passed.

Plans and rollouts skip a host for the actions that need a failed check. The agent
repeats a failed check every minute until it passes.

Exit codes:
  2  a check failed
  3  none failed, but a host is offline, has an agent that is too old, or did not answer`,
		Example: `  afloat host check
  afloat host check web1 web2 -o wide
  afloat host check --select host.os=rhel --timeout 5m -o json`,
	}
	sel := cmd.Flags().String("select", "", "only hosts whose labels or facts match, for example env=prod,host.os=debian")
	timeout := flags.Duration(cmd.Flags(), "timeout", 2*time.Minute, "how long to wait for the results")
	output.AddWideFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		if *timeout <= 0 {
			return errors.New("invalid --timeout: expected a duration above zero, such as 2m")
		}
		client := cmdutil.Dial(*socket)
		selector, err := cmdutil.WithHosts(cmd.Context(), client, *sel, names)
		if err != nil {
			return err
		}
		hosts, err := checkHosts(cmd.Context(), client, selector, *timeout)
		if err != nil {
			return err
		}
		wide := output.Of(cmd).String() == output.Wide
		return cmp.Or(output.Print(cmd, hosts, func(w io.Writer) error { return printChecks(w, hosts, wide) }), checkVerdict(hosts))
	}
	return cmd
}

// checkHosts requests the checks, and polls the hosts' reports until all have answered or the time is up.
func checkHosts(ctx context.Context, client *api.Client, selector string, timeout time.Duration) ([]checkedHost, error) {
	asked, err := client.CheckHosts(ctx, api.CheckHostsRequest{Select: selector})
	if err != nil {
		return nil, err
	}
	out, pending := make([]checkedHost, len(asked.Hosts)), map[string]int{}
	for i, h := range asked.Hosts {
		out[i] = checkedHost{ID: h.ID, Name: h.Name, Agent: h.Agent, Result: string(h.State)}
		if h.State == api.HostCheckPending {
			out[i].Result, pending[h.ID] = checkTimedOut, i
		}
	}
	err = pollHosts(ctx, client, selector, timeout, pending, func(i int, h api.Host) bool {
		c := h.Report.SelfCheck
		if c == nil || c.Seq < asked.Hosts[i].Seq {
			return false
		}
		out[i].record(c.Results)
		return true
	})
	slices.SortStableFunc(out, func(a, b checkedHost) int { return cmp.Compare(a.Name, b.Name) })
	return out, err
}

// pollHosts reads the reports of the pending hosts until answered has accepted each, or the time is
// up. pending maps a host's ID to the index that answered gets.
func pollHosts(ctx context.Context, client *api.Client, selector string, timeout time.Duration, pending map[string]int, answered func(int, api.Host) bool) error {
	deadline := time.Now().Add(timeout)
	for pause := 100 * time.Millisecond; len(pending) > 0 && time.Now().Before(deadline); pause = min(2*pause, 5*time.Second) {
		if err := wait.Sleep(ctx, min(pause, time.Until(deadline))); err != nil {
			return err
		}
		hosts, err := client.Hosts(ctx, selector)
		if err != nil {
			return err
		}
		for _, h := range hosts {
			if i, waits := pending[h.ID]; waits && h.Report != nil && answered(i, h) {
				delete(pending, h.ID)
			}
		}
	}
	return nil
}

func (h *checkedHost) record(results []api.CheckResult) {
	h.Result, h.Checks = checkPassed, results
	if slices.ContainsFunc(results, func(r api.CheckResult) bool { return r.Status == wire.CheckFailed }) {
		h.Result = checkFailed
	}
}

func printChecks(w io.Writer, hosts []checkedHost, wide bool) error {
	columns := []string{wire.CheckModules, wire.CheckSignatures, wire.CheckProbes, wire.CheckPackages, wire.CheckBootLoader, wire.CheckHooks, wire.CheckDrain, wire.CheckPreflight}
	t := cmdutil.Table{Head: strings.Fields(strings.ToUpper("name result " + strings.Join(columns, " ")))}
	for _, h := range hosts {
		row := append([]string{h.Name, h.Result}, slices.Repeat([]string{"-"}, len(columns))...)
		for _, c := range h.Checks {
			if i := slices.Index(columns, c.Name); i >= 0 {
				row[2+i] = c.Status
			}
		}
		t.Add(row...)
	}
	if err := t.Write(w); err != nil {
		return err
	}
	if lines := checkDetails(hosts, wide); len(lines) > 0 {
		fmt.Fprintf(w, "\n%s\n", strings.Join(lines, "\n"))
	}
	return nil
}

// checkDetails returns a line for each distinct finding with the hosts that have it, the worst first.
func checkDetails(hosts []checkedHost, wide bool) (lines []string) {
	const unchecked = "not checked"
	type finding struct{ status, text string }
	var findings []finding
	names := map[finding][]string{}
	add := func(f finding, name string) {
		if names[f] == nil {
			findings = append(findings, f)
		}
		names[f] = append(names[f], name)
	}
	for _, h := range hosts {
		if cause := uncheckedCauses[h.Result]; cause != "" {
			add(finding{unchecked, cause}, h.Name)
		}
		for _, c := range h.Checks {
			if wide || c.Status != wire.CheckOK {
				add(finding{c.Status, c.Name + ": " + c.Detail}, h.Name)
			}
		}
	}
	order := []string{wire.CheckFailed, unchecked, wire.CheckWarning, wire.CheckSkipped, wire.CheckOK}
	slices.SortStableFunc(findings, func(a, b finding) int { return slices.Index(order, a.status) - slices.Index(order, b.status) })
	for _, f := range findings {
		lines = append(lines, fmt.Sprintf("%s: %s: %s", f.status, humanize.List(names[f], 3, len(names[f])), f.text))
	}
	return lines
}

func checkVerdict(hosts []checkedHost) error {
	count := map[string]int{}
	for _, h := range hosts {
		count[h.Result]++
	}
	switch failed, all := count[checkFailed], humanize.Count(len(hosts), "host"); {
	case len(hosts) == 0:
		return errors.New("no selected host has an agent")
	case failed > 0:
		return cmdutil.WithExitCode(cmdutil.ExitRefused, fmt.Errorf("a check failed on %d of %s", failed, all))
	case count[checkPassed] < len(hosts):
		return cmdutil.WithExitCode(cmdutil.ExitShort, fmt.Errorf("%d of %s could not be checked", len(hosts)-count[checkPassed], all))
	}
	return nil
}
