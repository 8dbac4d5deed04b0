package gate

import (
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Resource is one thing that a service or a host uses.
type Resource int

// The resources. Traffic is never judged: it explains a rise in the others.
const (
	CPU             Resource = iota // cores
	Memory                          // bytes
	CPUPressure                     // share of time
	MemoryPressure                  // share of time
	IOPressure                      // share of time
	Retransmissions                 // share of TCP segments; only for WholeHost
	Traffic                         // TCP segments a second; only for WholeHost
	resourceCount
)

// WholeHost stands for the host in place of a unit. Its CPU and Memory are the kernel's.
const WholeHost = ""

// Figure is one resource of one unit.
type Figure struct {
	Unit     string
	Resource Resource
}

// Use has a value for each resource, or NaN where it is unknown.
type Use [resourceCount]float64

// UseSample is what a host's units used on average in a period.
type UseSample struct {
	From, To time.Time
	Units    map[string]Use
}

// PastUse is what a unit used before the change: the mean over its lifetime, and its memory at the end.
type PastUse struct {
	Use
	Lifetime time.Duration
}

// HostUse is what was measured on one host.
type HostUse struct {
	Host fleet.HostID
	Role string
	// Before has the first reading, and Samples the latest ones, oldest first.
	Before  map[string]PastUse
	Samples []UseSample
	// Since is when a changed host got the change, and Judged are the figures that the change can affect.
	Since  time.Time
	Judged []Figure
}

// Excess is a figure that is far higher on changed hosts than it should be.
type Excess struct {
	Figure
	Hosts []fleet.HostID
	// Now and Before are those of the first host. Others is the median of its Unchanged peers.
	Now, Before, Others float64
	Unchanged           int
}

// Resources is the latest result of comparing a rollout's changed hosts with unchanged ones.
type Resources struct {
	// Excess is nil unless one was found. It stays until the hosts are seen to recover, which sets Recovered.
	Excess    *Excess
	Recovered bool
	// Compared has, for each wave, how many of its hosts were compared with how many unchanged ones.
	Compared map[int]Coverage
	// Held is the text of a hold whose measurements were lost when the server restarted, or "".
	Held string
}

// Coverage counts the hosts on both sides of a comparison.
type Coverage struct{ Changed, Unchanged int }

func resourceUse(_ policy.Gate, f Facts) *Finding {
	x := f.Resources.Excess
	if x == nil && f.Resources.Held == "" {
		return nil
	}
	if x == nil {
		return &Finding{Level: LevelHold, Text: f.Resources.Held}
	}
	r := x.Resource
	text := fmt.Sprintf("%s on %s: %s%s, against %s before and %s on %s", x.symptom(), f.patchedHosts(x.Hosts),
		r.format(x.Now), limits[r].unit, r.format(x.Before), r.format(x.Others), humanize.Count(x.Unchanged, "unchanged host"))
	return &Finding{Level: LevelHold, Text: text, Detail: ifAlone(len(x.Hosts))}
}

func (f Figure) symptom() string {
	switch {
	case f.Unit != WholeHost:
		return f.Unit + " " + limits[f.Resource].symptom
	case f.Resource == CPU || f.Resource == Memory:
		return "the kernel " + limits[f.Resource].symptom
	case f.Resource == Retransmissions:
		return "TCP " + limits[f.Resource].symptom
	}
	return "the workload " + limits[f.Resource].symptom
}

func (r Resource) format(v float64) string {
	switch {
	case r == Memory:
		return humanize.Thousands(v/(1<<20)) + " MiB"
	case v > 0 && v < 0.095:
		return fmt.Sprintf("%.1f%%", 100*v)
	}
	return humanize.Thousands(100*v) + "%"
}
