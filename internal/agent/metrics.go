package agent

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/client"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// tellMetrics writes what the host is for Prometheus, into the folder where its node exporter
// looks for such files: the agent opens no port. It is written when it has changed.
func (a *Agent) tellMetrics(r wire.Report) {
	if a.o.Metrics == "" {
		return
	}
	text := metricsOf(r, a.o.Version, a.link.Contact(), time.Now())
	if bytes.Equal(text, a.measured) {
		return
	}
	if _, err := os.Stat(filepath.Dir(a.o.Metrics)); err != nil {
		return // there is no node exporter on this host
	}
	if err := safefile.Replace(a.o.Metrics, text, 0o644); err != nil {
		a.o.Log.Warn("cannot write the metrics file", "err", err)
		return
	}
	a.measured = text
}

// metricsOf is a Report in the text format of Prometheus.
func metricsOf(r wire.Report, version string, contact client.Contact, now time.Time) []byte {
	var b bytes.Buffer
	gauge := func(name, help, labels string, value any) {
		fmt.Fprintf(&b, "# HELP afloat_agent_%[1]s %[2]s\n# TYPE afloat_agent_%[1]s gauge\nafloat_agent_%[1]s%[3]s %[4]v\n", name, help, labels, value)
	}
	gauge("info", "Agent version and kernel release of this host.", fmt.Sprintf("{version=%s,kernel=%s}", quoted(version), quoted(r.Kernel.Release)), 1)
	gauge("phase", "Current phase of the agent.", fmt.Sprintf("{phase=%s}", quoted(string(r.Phase))), 1)
	gauge("live_patches", "Number of enabled live patches.", "", enabled(r))
	gauge("faults", "Number of kernel crashes, faults and warnings in the last 7 days.", "", len(r.Crashes))
	gauge("acts", "1 if the agent carries out orders, 0 in observe mode or while the stop file exists.", "", number(r.Mode == "act" && !r.Stopped))
	gauge("out_of_rotation", "1 while the host is drained.", "", number(r.Out))
	gauge("last_contact_timestamp_seconds", "Unix time of the last contact with the server.", "", contact.Last.Unix())
	gauge("contact_stale", "1 if the last contact with the server was more than 10 minutes ago.", "", number(contact.Stale(now)))
	return b.Bytes()
}

func enabled(r wire.Report) (n int) {
	for _, p := range r.Live {
		n += number(p.Enabled)
	}
	return n
}

func number(b bool) int {
	if b {
		return 1
	}
	return 0
}

// quoted is a label's value: Prometheus knows these three escapes.
func quoted(s string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(s) + `"`
}
