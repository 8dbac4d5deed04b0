package fleetcmd

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/export"
	"github.com/afloat-project/afloat/internal/server/hosthistory"
	"github.com/afloat-project/afloat/internal/server/view"
)

// maxHistoryTable is the number of entries in the formats that are not streamed.
const maxHistoryTable = 20_000

func newHostsHistory(socket *string) *cobra.Command {
	var q api.HistoryQuery
	var since, until string
	cmd := &cobra.Command{
		Use: "history [HOST]", Short: "Show what changed on a host, or on all hosts",
		Long: `Show what changed on a host, oldest first: packages and patches with their
versions, restarted services, reboots, the rollout and who asked for it.
Without HOST, show all hosts. Revoked hosts keep their history.

An entry never changes: a revert is a new entry. The outcome "observed" marks a
change that no rollout ordered. -o wide, CSV and JSON also have each step of a
host's search for a bad update.

Dates are UTC days, and the period includes both of them.`,
		Example: `  afloat host history web1 --since 24h
  afloat host history --package openssl
  afloat host history --since 2026-11-01 --until 2026-11-30 -o csv > history.csv`,
		Args: cobra.MaximumNArgs(1),
	}
	f := cmd.Flags()
	f.StringVar(&since, "since", "", "only changes from this time on: a duration such as 30d, a UTC date such as 2026-11-01, or an RFC 3339 time")
	f.StringVar(&until, "until", "", "only changes up to this time, written like --since")
	f.StringVar(&q.Package, "package", "", "only this binary or source package, live patch, kernel or module")
	f.StringVar(&q.Rollout, "rollout", "", "only the changes of the rollout with this ID")
	f.StringVar(&q.Select, "select", "", "only hosts whose labels match")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		period, err := auditPeriod(cmd, since, until)
		if err != nil {
			return err
		}
		q.Host, q.Since, q.Until = cmp.Or(args...), period.Since, period.Until
		switch {
		case len(args) > 0 && q.Host == "":
			return cmdutil.WithHint(errors.New("the host's name is empty"), "leave it out to see all hosts")
		case f.Changed("rollout") && !state.IsID(q.Rollout):
			return fmt.Errorf("invalid --rollout %.40q: expected an ID such as r12", q.Rollout)
		case f.Changed("package") && (q.Package == "" || strings.ContainsAny(q.Package, "=,* ")):
			return fmt.Errorf("invalid --package %.80q: expected one name without a version, such as openssl", q.Package)
		}
		c, found := cmdutil.Dial(*socket), false
		entries := func(yield func(api.HistoryEntry, error) bool) {
			for e, err := range c.History(cmd.Context(), q) {
				found = true
				if !yield(e, err) {
					return
				}
			}
		}
		if format, exports := cmdutil.ExportFormat(cmd); exports {
			err = export.History(cmd.OutOrStdout(), format, entries)
		} else {
			err = printHistory(cmd, q, entries)
		}
		if err == nil {
			for _, note := range historyNotes(cmd.Context(), c, q, found) {
				cmd.PrintErrln(note)
			}
		}
		return err
	}
	return output.AddFlags(cmd, output.Table, output.Wide, output.JSON, output.YAML, string(export.CSV))
}

func printHistory(cmd *cobra.Command, q api.HistoryQuery, entries export.Rows[api.HistoryEntry]) error {
	all, hosts := []api.HistoryEntry{}, map[string]bool{}
	t := cmdutil.Table{Head: []string{"WHEN", "HOST", "ID", "OUTCOME", "ROLLOUT", "POLICY", "REQUESTED BY", "CHANGE"}, Rare: []string{"POLICY"}}
	for e, err := range entries {
		if err != nil {
			return err
		}
		if all, hosts[e.Host] = append(all, e), true; len(all) > maxHistoryTable {
			return cmdutil.WithHint(fmt.Errorf("too many entries for this format (limit: %s)", humanize.Thousands(maxHistoryTable)), "name a host, add --since, or use -o csv or -o json")
		}
		cells := []string{cmdutil.When(e.Time), e.HostName, e.Host, string(e.Outcome), cmp.Or(e.Rollout, "-"), cmp.Or(e.Policy, "-"), cmp.Or(e.RequestedBy, "-")}
		if output.Of(cmd).String() != output.Wide {
			e.Items = hosthistory.WithoutRetries(e.Items)
		}
		for _, line := range historyLines(e) {
			t.Add(append(cells, line)...)
			cells = make([]string, len(cells))
		}
	}
	if len(all) == 0 && q != (api.HistoryQuery{Host: q.Host}) {
		return output.Printf(cmd, all, "no changes are recorded that match the filters\n")
	}
	if len(all) == 0 {
		return output.Printf(cmd, all, "no changes are recorded\n")
	}
	if q.Host != "" {
		t.Rare = append(t.Rare, "HOST")
	}
	if q.Host == "" || len(hosts) == 1 { // several hosts may have had one name
		t.Rare = append(t.Rare, "ID")
	}
	return cmdutil.Write(cmd, all, t)
}

func historyLines(e api.HistoryEntry) (lines []string) {
	for _, item := range e.Items {
		line := item.String()
		if item.Undo && e.Outcome != api.HistoryReverted {
			line += " (undo)"
		}
		lines = append(lines, line)
	}
	if len(e.Restarted) > 0 {
		lines = append(lines, "restarted "+strings.Join(e.Restarted, ", "))
	}
	for i := range e.Downtime {
		lines = append(lines, view.Downtime(e.Downtime[i:i+1]))
	}
	switch {
	case e.Reboots > 1:
		lines = append(lines, fmt.Sprintf("rebooted %d times", e.Reboots))
	case e.Reboot == "yes":
		lines = append(lines, "rebooted")
	case e.Reboot != "":
		lines = append(lines, "rebooted ("+e.Reboot+")")
	}
	if e.Detail != "" || lines == nil {
		lines = append(lines, e.Detail)
	}
	return lines
}
