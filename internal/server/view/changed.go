package view

import (
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
)

// Changed says how many hosts a rollout has changed, of those that needed it.
type Changed struct {
	// Figure is "3 of 5". Note accounts for the other selected hosts.
	Figure, Note string
	// Stages are those of the hosts in Figure.
	Stages Counts
}

// ChangedBy returns the hosts that a rollout has changed.
func ChangedBy(r api.Rollout) Changed {
	figure := func(n, of int) string { return humanize.Thousands(n) + " of " + humanize.Thousands(of) }
	c := CountsOf(r.Phases, r.Hosts)
	if r.State == api.RolloutReverted && c[Reverted] > 0 {
		return Changed{figure(c[Reverted], r.Hosts), "then reverted", c}
	}
	if r.Over() {
		return Changed{figure(r.Have, r.Hosts), "when the rollout ended", Progress(r)}
	}
	changed, had, skipped := c[Done]+c[Soaking], Progress(r)[Done]-c[Done], 0
	if r.State == api.RolloutIncomplete {
		skipped = c[Waiting] - had
	}
	var notes []string
	note := func(n int, text string) {
		if n > 0 {
			notes = append(notes, humanize.Thousands(n)+" "+text)
		}
	}
	note(c[Active], "in progress")
	note(skipped, "skipped")
	note(min(Replaced(r), changed-r.Have), "now on a newer change")
	note(had, "more needed no change")
	c[Waiting] -= had
	return Changed{figure(changed, r.Hosts-had), strings.Join(notes, ", "), c}
}
