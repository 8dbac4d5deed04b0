package updatecmd

import (
	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/nearest"
)

// warnOfMatch offers another spelling for the --match of a query that has found nothing.
func warnOfMatch(cmd *cobra.Command, c *api.Client, q api.UpdateQuery) {
	match := q.Match
	q.Match, q.By = "", api.ByPackage
	all, _ := c.Updates(cmd.Context(), q) // without them there is no spelling to offer
	var known []string
	for _, p := range all.Packages {
		known = append(known, p.Name)
	}
	if hint := nearest.Name(match, known); hint != "" {
		cmd.PrintErrf("warning: no pending update is named %.80q; %s\n", match, hint)
	}
}
