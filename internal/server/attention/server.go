package attention

import (
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/state"
)

func ofServer(status api.Status) (alerts []api.Alert) {
	if status.Stopped != "" {
		a := New(reason.Stopped, "", status.Stopped)
		a.Step = api.StepResumeAll
		alerts = append(alerts, a)
	}
	if status.Held != "" {
		return append(alerts, New(reason.ServerHeld, "", "the server is making no decisions: "+status.Held))
	}
	if failing := status.WriteFailures; len(failing) > 0 {
		alerts = append(alerts, New(reason.WriteFailed, "", fmt.Sprintf("the server cannot write its %s: %s", failing[0].Place, failing[0].Error)))
	}
	return alerts
}

// OfShards returns an alert for each shard that rollouts wait for.
func OfShards(all []api.Shard) (alerts []api.Alert) {
	for _, s := range all {
		advice := `restore the shard's server, or run "afloat cluster forget ` + s.Name + ` --reason ..."`
		if s.Own {
			advice = "check that all shards have the same shard-nats and shard-creds settings, and different names"
		}
		if s.Trouble != "" {
			alerts = append(alerts, New(reason.ShardUnavailable, "", s.Trouble+"; rollouts with fleet-wide budgets wait, and an emergency stop would not reach all hosts; "+advice))
		}
	}
	return alerts
}

// OfCluster returns the alerts for NATS nodes and servers that are offline.
func OfCluster(status api.Status) (alerts []api.Alert) {
	if status.Cluster != "" {
		alerts = append(alerts, New(reason.ClusterDegraded, "", status.Cluster+"; check the NATS nodes"))
	}
	for _, s := range status.Servers {
		text := "the server at " + strings.Join(s.HTTPS, ", ") + " is offline; its hosts switch to the other servers within a minute"
		if s.Gateway != "" {
			text = "the gateway at " + strings.Join(s.HTTPS, ", ") + " is offline; hosts with " + s.Gateway + " are cut off unless they reach another server"
		}
		if s.Away {
			alerts = append(alerts, New(reason.ClusterDegraded, "", text+`; run "systemctl status afloat" on that machine; a server that was removed leaves this list after an hour`))
		}
	}
	return alerts
}

// AdvisoriesFailed is for a source of advisory data. worked is when it last did, or the zero time.
func AdvisoriesFailed(source, failure string, worked time.Time) api.Alert {
	text := "the server cannot refresh its advisory data"
	if !worked.IsZero() {
		text += " since " + humanize.Time(worked.UTC())
	}
	a := New(reason.AdvisoriesFailed, "", text+": "+failure)
	a.Do += " " + Quote(source)
	a.Lists.Key = fmt.Sprintf("%s/%x", a.Code, crc32.ChecksumIEEE([]byte(source)))
	return a
}

// OfApprovals returns an alert for each open approval.
func OfApprovals(all []api.Approval) (alerts []api.Alert) {
	for _, x := range all {
		code, format := reason.ApprovalRequested, "%s awaits a second operator: %s asks to %s (%s): %s"
		if x.Done {
			code, format = reason.Unconfirmed, "%s was urgent, and awaits a second operator: %s chose to %s (%s): %s"
		}
		text := fmt.Sprintf(format, "change "+x.ID, x.By, x.Change, humanize.Count(x.Hosts, "host"), state.FirstLine(x.Reason))
		a := New(code, x.ID, strings.TrimSuffix(text, ": "))
		a.Lists.Key = "approval/" + x.ID
		alerts = append(alerts, a)
	}
	return alerts
}
