package fleetcmd

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/server/reports"
)

type reportFlags struct {
	reports.Input
	deadlines []string
	month     string
	limit     int
}

// NewReport returns "afloat report".
func NewReport() *cobra.Command {
	cmd := &cobra.Command{
		Use: "report", Short: "Show time to patch and availability over a period", Args: cobra.NoArgs,
		Long: `Show how long hosts waited for fixes, and what patching cost in availability.

Hosts that were out of rotation are reported apart from service outages, and downtime
that afloat caused apart from other downtime. Time without data is shown as unknown.
Percentages and nines are rounded down.

Dates are UTC days, and the period includes both of them. -o wide adds a row for each
day, and -o html prints one self-contained page.`,
		Example: `  afloat report --since 30d
  afloat report --select env=prod --by service --deadline critical=3d,high=14d
  afloat report --month last -o html > report.html`,
	}
	socket := cmdutil.ServerFlag(cmd)
	output.AddFlags(cmd, output.Table, output.Wide, output.JSON, output.YAML, "csv", "html")
	var o reportFlags
	f := cmd.Flags()
	f.StringVar(&o.Since, "since", "", "start of the period: a duration before now such as 7d, a date, or an RFC 3339 time (default: 30 days before its end)")
	f.StringVar(&o.Until, "until", "", "end of the period, written like --since (default: now)")
	f.StringVar(&o.month, "month", "", "calendar month to report instead: last, current, or one such as 2026-11")
	f.StringVar(&o.Select, "select", "", "only hosts whose labels matched at the time")
	f.StringVar(&o.By, "by", "", "add figures for each value of this label")
	f.StringArrayVar(&o.deadlines, "deadline", nil, "time allowed for a fix: 14d for all severities, or a list (default: "+reports.DefaultDeadlines()+")")
	f.IntVar(&o.limit, "limit", 0, "rows in each list (default: 20 in a table, 100 in HTML, otherwise 100,000)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		name := output.Of(cmd).String()
		if output.Structured(cmd) {
			name = output.JSON
		}
		format := reports.Formats()[name]
		if !f.Changed("limit") {
			o.limit = format.Rows
		}
		q, err := o.query(cmdutil.Now())
		if err != nil {
			return err
		}
		report, err := cmdutil.Dial(*socket).FleetReport(cmd.Context(), q)
		if err != nil {
			return err
		}
		return output.Print(cmd, report, func(w io.Writer) error { return format.Write(w, report) })
	}
	return cmd
}

func (o reportFlags) query(now time.Time) (q api.ReportQuery, err error) {
	if o.limit < 1 || o.limit > api.MaxReportLimit {
		return q, fmt.Errorf("invalid --limit: %d is not between 1 and %s", o.limit, humanize.Thousands(api.MaxReportLimit))
	}
	if o.month != "" {
		if o.Since != "" || o.Until != "" {
			return q, errors.New("--month cannot be combined with --since or --until")
		}
		if o.Since, o.Until, err = reports.Month(o.month, now); err != nil {
			return q, fmt.Errorf("invalid --month: %w", err)
		}
	}
	o.Deadline = strings.Join(o.deadlines, ",")
	q, errs := o.Query(now)
	if len(errs) > 0 {
		return q, fmt.Errorf("invalid --%w", errs[0])
	}
	q.Limit = o.limit
	return q, nil
}
