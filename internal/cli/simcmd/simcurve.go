package simcmd

import (
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/sim"
)

// curves prints how exposure and evidence went, in a line each.
func curves(w io.Writer, res sim.Result) {
	if len(res.Samples) == 0 {
		return
	}
	top, at := 0.0, time.Duration(0)
	for _, s := range res.Samples {
		if s.E > top {
			top, at = s.E, s.At
		}
	}
	hosts := float64(max(1, res.Hosts))
	fmt.Fprintf(w, "reached   %s  %d of %s\n", spark(res, func(s sim.Sample) float64 { return float64(s.Exposed) / hosts }), res.Exposed, humanize.Count(res.Hosts, "host"))
	fmt.Fprintf(w, "risk      %s  peak score %.3g at %s (a hold needs %.0f; a revert needs %.0f and at least %d crashed hosts)\n",
		spark(res, func(s sim.Sample) float64 { return math.Log10(max(1, s.E)) / 2 }), top, span(at), res.Levels.Hold, res.Levels.Revert, res.Levels.Hosts)
}

// spark draws values from 0 to 1 over the time of the run.
func spark(res sim.Result, value func(sim.Sample) float64) string {
	const columns = 50
	levels := []rune(" ▁▂▃▄▅▆▇█")
	var most [columns]float64
	last := 0.0
	n := 0
	for c := range most {
		end := res.Took * time.Duration(c+1) / columns
		most[c] = last
		for ; n < len(res.Samples) && res.Samples[n].At <= end; n++ {
			last = value(res.Samples[n])
			most[c] = max(most[c], last)
		}
	}
	var b strings.Builder
	for _, v := range most {
		b.WriteRune(levels[int(math.Ceil(min(1, max(0, v))*float64(len(levels)-1)))])
	}
	return b.String()
}

// capacity prints what is used of the budgets and what the services have left.
func capacity(w io.Writer, budgets []explain.Peak, services []explain.Low) {
	const most = 5
	for i, b := range budgets {
		if i == most {
			fmt.Fprintf(w, "          and %s\n", humanize.Count(len(budgets)-most, "more budget"))
			break
		}
		name := b.Budget
		if b.Group != "" {
			name += " " + b.Group
		}
		fmt.Fprintf(w, "budget    %-24s peak %d of %s out of service at %s (limit: %d)\n", name, b.Most, humanize.Count(b.Hosts, "host"), span(b.At), b.Limit)
	}
	for i, s := range services {
		if i == most {
			fmt.Fprintf(w, "          and %s\n", humanize.Count(len(services)-most, "more service"))
			break
		}
		load := ""
		if s.Load > 0 {
			load = fmt.Sprintf(", peak load %.0f%% of capacity", s.Load*100)
		}
		fmt.Fprintf(w, "service   %-24s at least %d of %s in service%s\n", s.Service, s.Least, humanize.Count(s.Hosts, "host"), load)
	}
}
