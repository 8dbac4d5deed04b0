package httpapi

import (
	"strings"

	"github.com/afloat-project/afloat/internal/server/reports"
)

func (c *collector) describeReport() {
	c.desc("report_unknown_seconds", "Time without data in the last 30 days.")
	c.desc("report_time_to_patch_seconds", "Median, p95 and worst time from needing a fix to receiving it, in the last 30 days.", "severity", "statistic")
	c.desc("report_within_deadline_ratio", "Share of the hosts that needed a fix in the last 30 days and were never past the default deadline.", "severity")
	c.desc("report_hosts_exposed", "Hosts that need a fix.", "severity")
	c.desc("report_hosts_overdue", "Hosts that need a fix and are past the default deadline.", "severity")
	c.desc("report_hosts_in_reboot_debt", "Live-patched hosts that have yet to boot a fixed kernel.")
	c.desc("report_in_rotation_ratio", "Share of time that hosts were in rotation in the last 30 days, counting all downtime or only afloat's.", "downtime")
	c.desc("report_out_of_rotation_seconds", "Time that hosts were out of rotation in the last 30 days, summed over hosts.", "cause")
	c.desc("report_service_availability_ratio", "Availability of a budget's least available group in the last 30 days, counting all outages or only afloat's.", "budget", "downtime")
	c.desc("report_service_outage_seconds", "Outages of a budget's groups in the last 30 days, summed over groups.", "budget", "cause")
	c.desc("report_last_caused_outage_timestamp_seconds", "Last time at which afloat kept a group of the budget down. Absent if it did not in the last 30 days.", "budget")
	c.desc("report_reboots_avoided", "Reboots that live patches replaced in the last 30 days.")
	c.desc("report_downtime_avoided_seconds", "Estimated duration of the reboots that live patches replaced in the last 30 days.")
	c.desc("report_changes_stopped", "Rollouts that the gate held or reverted in the last 30 days.")
}

// reportMetrics passes the figures of a report to gauge. It leaves out those that are unknown.
func reportMetrics(totals reports.Totals, gauge func(name string, value float64, labels ...string)) {
	r := totals.Report
	gauge("report_unknown_seconds", float64(r.UnknownSeconds))
	t := r.Total
	if t.Hosts == 0 {
		return
	}
	for _, p := range t.TimeToPatch {
		gauge("report_hosts_exposed", float64(p.ExposedHosts), p.Severity)
		gauge("report_hosts_overdue", float64(p.OverdueHosts), p.Severity)
		if p.WithinDeadline != nil {
			gauge("report_within_deadline_ratio", *p.WithinDeadline, p.Severity)
		}
		if w := p.Wait; w != nil {
			for statistic, seconds := range map[string]int64{"median": w.MedianSeconds, "p95": w.P95Seconds, "worst": w.WorstSeconds} {
				gauge("report_time_to_patch_seconds", float64(seconds), p.Severity, statistic)
			}
		}
	}
	gauge("report_hosts_in_reboot_debt", float64(t.RebootDebt.Hosts))
	gauge("report_reboots_avoided", float64(t.Avoided.Reboots))
	gauge("report_changes_stopped", float64(r.Rows.Stopped))
	if t.Avoided.DowntimeSeconds != nil {
		gauge("report_downtime_avoided_seconds", float64(*t.Avoided.DowntimeSeconds))
	}
	if a := t.InRotation; a.Overall != nil && a.AfloatOnly != nil {
		gauge("report_in_rotation_ratio", a.Overall.Ratio, "all")
		gauge("report_in_rotation_ratio", a.AfloatOnly.Ratio, "afloat")
		gauge("report_out_of_rotation_seconds", float64(a.AfloatSeconds), "afloat")
		gauge("report_out_of_rotation_seconds", float64(a.OtherSeconds), "other")
	}
	for name, b := range budgetsByLabel(totals.Budgets) {
		gauge("report_service_availability_ratio", b.Lowest, name, "all")
		gauge("report_service_availability_ratio", b.LowestAfloatOnly, name, "afloat")
		gauge("report_service_outage_seconds", float64(b.AfloatSeconds), name, "afloat")
		gauge("report_service_outage_seconds", float64(b.OtherSeconds), name, "other")
		if !b.LastAfloatOutage.IsZero() {
			gauge("report_last_caused_outage_timestamp_seconds", float64(b.LastAfloatOutage.Unix()), name)
		}
	}
}

// budgetsByLabel merges the budgets that share a label. Groups get no label: they can be as many as
// hosts, and /metrics needs no key, so it must name no host.
func budgetsByLabel(all []reports.BudgetTotal) map[string]reports.BudgetTotal {
	merged := map[string]reports.BudgetTotal{}
	for _, b := range all {
		name := strings.ToValidUTF8(b.Name, "?")
		if b.Select != "" && strings.HasPrefix(name, b.Select) { // the default name is the selector, which may list hosts
			name = "unnamed"
		}
		if earlier, ok := merged[name]; ok {
			b.Merge(earlier)
		}
		merged[name] = b
	}
	return merged
}
