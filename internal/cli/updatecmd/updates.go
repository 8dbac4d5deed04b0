// Package updatecmd has "afloat updates" and its subcommands.
package updatecmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/view"
)

// NewUpdates returns "afloat updates".
func NewUpdates() *cobra.Command {
	cmd := &cobra.Command{
		Use: "updates", Short: "List pending package updates, reboots and restarts",
		Long: `List the package updates that are pending on hosts, by package, advisory or host.
Then count the hosts that need a reboot or restart, and those without a list.

An update is a security update if the host's archive marks it so, or if it
resolves an advisory. dnf hosts report their own advisories. For apt hosts, run
"afloat updates import": the security suite alone misses fixes.

  SECURITY  the highest severity, "exploited", or "yes" if the data has none;
            "unrated" for an update from a third party, which ORIGIN names
  HOSTS     how many lack it, and how many of those exclude it (apt-mark hold)
  AGE       how long a host has needed it; a newer version does not reset it
  STATUS    why hosts do not get it: blocked, failed, left out, excluded,
            skipped, skipped for now, suspended or overdue

A host whose package lists are stale or empty counts as unknown.

To install one now, run "afloat fix PACKAGE". To install all on a schedule, see "afloat apply".`,
		Example: `  afloat updates --security
  afloat updates --by advisory --select env=prod
  afloat updates --by host --match CVE-2024-6387`,
		Args: cobra.NoArgs,
	}
	var q api.UpdateQuery
	socket := cmdutil.ServerFlag(cmd)
	f := cmd.Flags()
	f.StringVar(&q.By, "by", api.ByPackage, "list by package, advisory or host")
	f.StringVar(&q.Select, "select", "", "only the hosts that match this selector, such as env=prod")
	f.BoolVar(&q.Security, "security", false, "only security updates")
	f.StringVar(&q.Match, "match", "", "only the updates with this package, source package, advisory or CVE")
	_ = cmd.RegisterFlagCompletionFunc("by", cobra.FixedCompletions([]string{api.ByPackage, api.ByAdvisory, api.ByHost}, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
	output.AddWideFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		report, err := cmdutil.Dial(*socket).Updates(cmd.Context(), q)
		if err != nil {
			return err
		}
		if q.Match != "" && report.Summary.Updates == 0 {
			warnOfMatch(cmd, cmdutil.Dial(*socket), q)
		}
		if output.Structured(cmd) {
			return output.Document(cmd, report)
		}
		return printReport(cmd, q, report, cmdutil.Now())
	}
	cmd.AddCommand(newImport(socket))
	return cmd
}

func printReport(cmd *cobra.Command, q api.UpdateQuery, r api.UpdateReport, now time.Time) error {
	out, sum := cmd.OutOrStdout(), r.Summary
	if t := table(q.By, r, now); len(t.Rows) > 0 {
		if err := cmdutil.Write(cmd, r, t); err != nil {
			return err
		}
		fmt.Fprintln(out)
	}
	stale := slices.ContainsFunc(r.Warnings, func(w api.Alert) bool { return reason.Code(w.Code) == reason.StaleUpdateList })
	known := humanize.Count(sum.Hosts-sum.Unknown.Count, "host")
	switch {
	case sum.Hosts == 0 && q.Select == "":
		fmt.Fprintln(out, `no hosts yet; to add one, run "afloat token create"`)
	case sum.Hosts == 0:
		fmt.Fprintln(out, "no host matches the selector")
	case sum.Hosts == sum.Unknown.Count && sum.Updates == 0:
	case sum.Updates == 0 && (q.Security || q.Match != ""):
		fmt.Fprintf(out, "no matching updates on %s\n", known)
	case sum.Updates == 0:
		fmt.Fprintf(out, "no pending updates on %s\n", known)
	case !q.Security && (stale || sum.NeedUpdates.Count > sum.Hosts-sum.Unknown.Count): // some of them count as unknown
		fmt.Fprintf(out, "%s pending on %s\n", humanize.Count(sum.Updates, "update"), humanize.Count(sum.NeedUpdates.Count, "host"))
	case !q.Security:
		fmt.Fprintf(out, "%s pending on %d of %s\n", humanize.Count(sum.Updates, "update"), sum.NeedUpdates.Count, known)
	}
	printObstacles(out, r.Packages)
	PrintNeeds(out, sum, now)
	for _, w := range r.Warnings {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s; run %q\n", wire.Line(w.Text, wire.MaxMessage), w.Do)
	}
	return nil
}

// PrintNeeds prints a line each for pending security updates, reboots, restarts and unknown lists.
func PrintNeeds(out io.Writer, sum api.UpdateSummary, now time.Time) {
	if sum.SecurityUpdates > 0 {
		fmt.Fprintf(out, "%s pending on %s, the oldest for %s\n%s", humanize.Count(sum.SecurityUpdates, "security update"),
			humanize.Count(sum.NeedSecurity.Count, "host"), cmdutil.Age(sum.OldestSecurity, now), byCause(sum))
	}
	line := func(what string, hosts api.HostSample) {
		if hosts.Count > 0 {
			fmt.Fprintf(out, "%s on %s: %s\n", what, humanize.Count(hosts.Count, "host"), wire.Line(names(hosts), wire.MaxMessage))
		}
	}
	line("reboot needed", sum.NeedReboot)
	line("service restart needed", sum.NeedRestart)
	if hosts := sum.Unknown; hosts.Count > 0 {
		fmt.Fprintf(out, "pending updates unknown on %s: %s; run \"afloat updates --by host\" to see why\n",
			humanize.Count(hosts.Count, "host"), wire.Line(names(hosts), wire.MaxMessage))
	}
}

func table(by string, r api.UpdateReport, now time.Time) (t cmdutil.Table) {
	switch by {
	case api.ByAdvisory:
		t = cmdutil.Table{Head: []string{"ADVISORY", "SEVERITY", "HOSTS", "AGE", "PACKAGES", "CVES", "HOST NAMES"}, Rare: []string{"HOST NAMES"}}
		for _, a := range r.Advisories {
			t.Add(a.ID, cmp.Or(a.Severity, "-"), strconv.Itoa(a.Hosts.Count), cmdutil.Age(a.FirstSeen, now), few(a.Packages), few(a.CVEs), names(a.Hosts))
		}
	case api.ByHost:
		t = cmdutil.Table{Head: []string{"NAME", "UPDATES", "SECURITY", "SEVERITY", "OLDEST", "NEEDS", "ID", "PROBLEM"}, Rare: []string{"ID"}}
		for _, h := range r.Hosts {
			updates, security := strconv.Itoa(h.Updates), strconv.Itoa(h.SecurityUpdates)
			if h.Unknown {
				updates, security = atLeast(h.Updates), atLeast(h.SecurityUpdates)
			}
			t.Add(h.Name, updates, security, cmp.Or(h.Severity, "-"), cmdutil.Age(h.OldestSecurity, now), needs(h), h.ID, problems(h))
		}
	default:
		t = packageTable(r.Packages, now)
	}
	return t
}

// packageTable shows the platform only if there are several.
func packageTable(rows []api.PendingPackage, now time.Time) cmdutil.Table {
	t := cmdutil.Table{Head: []string{"PACKAGE", "ARCH", "PLATFORM", "INSTALLED", "AVAILABLE", "SECURITY", "ORIGIN", "HOSTS", "AGE", "CVES", "STATUS", "ADVISORIES", "HOST NAMES"},
		Rare: []string{"ARCH", "ADVISORIES", "HOST NAMES"}}
	onePlatform, unhindered := true, true
	for _, p := range rows {
		onePlatform, unhindered = onePlatform && p.Platform == rows[0].Platform, unhindered && view.Obstacles(p) == ""
		security, hosts := "-", strconv.Itoa(p.Hosts.Count)
		switch {
		case p.Exploited:
			security = "exploited"
		case p.Security:
			security = cmp.Or(p.Severity, "yes")
		case p.Origin != "":
			security = "unrated"
		}
		if p.Held > 0 {
			hosts += fmt.Sprintf(" (%d excluded)", p.Held)
		}
		t.Add(p.Name, p.Arch, packages.Platform(p.Platform).String(), humanize.List(p.Installed, 1, len(p.Installed)), p.Version,
			security, cmp.Or(p.Origin, "-"), hosts, cmdutil.Age(cmp.Or(p.NeededSince, p.FirstSeen), now), few(p.CVEs), cmp.Or(view.Obstacles(p), "-"), few(p.Advisories), names(p.Hosts))
	}
	if !slices.ContainsFunc(rows, func(p api.PendingPackage) bool { return p.Origin != "" }) {
		t.Rare = append(t.Rare, "ORIGIN")
	}
	if unhindered {
		t.Rare = append(t.Rare, "STATUS")
	}
	if onePlatform {
		t.Rare = append(t.Rare, "PLATFORM")
	}
	return t
}

func needs(h api.PendingHost) string {
	var all []string
	if h.NeedsReboot {
		all = append(all, "reboot")
	}
	if h.NeedsRestart {
		all = append(all, "restart")
	}
	return cmp.Or(strings.Join(all, ", "), "-")
}

func few(items []string) string { return cmp.Or(humanize.List(items, 2, len(items)), "-") }

func names(hosts api.HostSample) string { return humanize.List(hosts.Names, 3, hosts.Count) }
