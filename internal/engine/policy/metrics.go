package policy

import (
	"cmp"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Bounds of what a rollout may ask of a metrics store.
const (
	maxMetrics    = 10
	maxQuery      = 2000
	defaultWindow = 5 * time.Minute
)

func (p *Policy) readMetrics(all []rawMetric) error {
	if len(all) > maxMetrics {
		return all[maxMetrics].Query.errorf("gate.metrics has too many entries (limit: %d)", maxMetrics)
	}
	for _, r := range all {
		m, err := r.read()
		if err != nil {
			return err
		}
		for _, w := range p.Waves {
			if w.Soak < m.shows() {
				return r.Query.errorf("gate.metrics needs a soak of at least %s for its %s window, but wave %s soaks for %s: shorten the window or lengthen the soak",
					Span(m.shows()), Span(m.Window), w.Name, Span(w.Soak))
			}
		}
		p.Gate.Metrics = append(p.Gate.Metrics, m)
	}
	return nil
}

// shows is how long it takes until a host with the patch has shown the metric. Alerts fire at any time.
func (m Metric) shows() time.Duration {
	if len(m.Alerts) > 0 {
		return 0
	}
	return m.Window + 2*Settles
}

// shows is how long it takes until it has shown all.
func (g Gate) shows() (longest time.Duration) {
	for _, m := range g.Metrics {
		longest = max(longest, m.shows())
	}
	return longest
}

func (r rawMetric) read() (m Metric, err error) {
	if r.Alerts.s != "" {
		return r.readAlerts()
	}
	m = Metric{Query: strings.TrimSpace(r.Query.s), By: cmp.Or(r.By.s, "instance"), Traffic: strings.TrimSpace(r.Traffic.s)}
	if m.Query == "" || len(m.Query) > maxQuery || len(m.Traffic) > maxQuery {
		return m, r.Query.errorf("gate.metrics: expected a query of 1 to %d characters", maxQuery)
	}
	if m.Window, err = r.Window.duration(defaultWindow); err != nil {
		return m, err
	}
	if m.Window < time.Minute || m.Window > 24*time.Hour {
		return m, r.Window.errorf("window %q: expected 1m to 24h", r.Window.s)
	}
	err = m.limit(r.Max)
	return m, err
}

// matcher is one condition on a label, as Prometheus writes it.
var matcher = lazy.Regexp(`^\s*[a-zA-Z_][a-zA-Z0-9_]*\s*(=~|!~|!=|=)\s*"(?:[^"\\]|\\.)*"\s*(?:,|$)`)

// readAlerts reads service="shop", severity=~"page|critical".
func (r rawMetric) readAlerts() (m Metric, err error) {
	m.By = cmp.Or(r.By.s, "instance")
	if other := cmp.Or(r.Query.s, r.Traffic.s, r.Window.s); other != "" || len(r.Alerts.s) > maxQuery {
		return m, r.Alerts.errorf("gate.metrics: alerts can be combined only with max and by, and is limited to %d characters", maxQuery)
	}
	for rest := r.Alerts.s; strings.TrimSpace(rest) != ""; {
		one := matcher().FindString(rest)
		if one == "" {
			return m, r.Alerts.errorf("alerts %q: expected label matchers, such as service=\"shop\", severity=\"page\"", r.Alerts.s)
		}
		m.Alerts, rest = append(m.Alerts, strings.Trim(one, ", \t")), rest[len(one):]
	}
	if r.Max.s == "" {
		return m, nil
	}
	if err = m.limit(r.Max); err == nil && m.Ratio != 0 {
		err = r.Max.errorf("max %q: expected the number of alerts that may fire", r.Max.s)
	}
	return m, err
}

// limit reads 0.05, or 1.1x control.
func (m *Metric) limit(t text) (err error) {
	share, relative := strings.CutSuffix(strings.TrimSpace(t.s), "control")
	if !relative {
		m.Max, err = t.number()
	} else if share, relative = strings.CutSuffix(strings.TrimSpace(share), "x"); relative {
		m.Ratio, err = t.part(share).number()
	}
	if err != nil || t.s == "" || m.Max == 0 && m.Ratio < 1 && t.s != "0" {
		return t.errorf("max %q: expected a number, or a ratio to unpatched hosts such as 1.1x control", t.s)
	}
	return nil
}
