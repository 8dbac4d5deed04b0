package gate

import (
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
)

// Compared is what the gate looked at in a wave that passed, or in several. Its counts are hosts that got the change.
type Compared struct {
	Hosts int `json:"hosts"`
	// Services compared their services, network and mounts before and after the change. Basic have an
	// older agent, which compares less. The other hosts were watched for kernel crashes only.
	Services int `json:"services"`
	Basic    int `json:"basic"`
	// Checks ran the policy's health checks.
	Checks int `json:"checks"`
	// Metrics is set if the policy's metrics were checked.
	Metrics bool `json:"metrics"`
	// Resources had their resource use compared, each with up to Unchanged hosts that lacked the change.
	Resources int `json:"resources"`
	Unchanged int `json:"unchanged"`
}

// Add returns the sum of two waves.
func (c Compared) Add(o Compared) Compared {
	return Compared{Hosts: c.Hosts + o.Hosts, Services: c.Services + o.Services, Basic: c.Basic + o.Basic, Checks: c.Checks + o.Checks,
		Metrics: c.Metrics || o.Metrics, Resources: c.Resources + o.Resources, Unchanged: max(c.Unchanged, o.Unchanged)}
}

// Summary is the headline of a verdict that stops nothing. It is "" if no host was compared.
// troubled is set if some hosts failed or crashed, or an operator overrode a stop rule.
func (c Compared) Summary(troubled bool) string {
	if troubled {
		return c.After(hosts(c.Hosts) + " passed, despite failures or an accepted hold")
	}
	return c.After("no problems found on " + hosts(c.Hosts))
}

// After returns a headline, followed by what was compared. It is "" if no host was.
func (c Compared) After(headline string) string {
	if c.Hosts == 0 {
		return ""
	}
	parts := []string{headline}
	add := func(n int, text string) {
		switch {
		case n == c.Hosts:
			parts = append(parts, text)
		case n > 0:
			parts = append(parts, text+" on "+humanize.Thousands(n))
		}
	}
	add(c.Services, "compared services, listening sockets, routes, rules, forwarding, firewall chains, mounts and crashes before and after")
	add(c.Basic, "compared failed units, mounts and default routes before and after")
	if c.Services+c.Basic == 0 {
		parts = append(parts, "watched for kernel crashes")
	}
	add(c.Checks, "ran the policy's checks")
	if c.Metrics {
		parts = append(parts, "checked the policy's metrics")
	}
	if c.Resources > 0 {
		parts = append(parts, "compared the resource use of "+hosts(c.Resources)+" with "+humanize.Count(c.Unchanged, "unchanged host"))
	}
	return strings.Join(parts, "; ")
}
