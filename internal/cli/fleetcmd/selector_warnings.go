package fleetcmd

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// warnOfSelector prints a warning for each term of a selector that is probably mistyped. Call it before
// the change, which may alter the labels. It never fails: the change itself reports an invalid selector.
func warnOfSelector(cmd *cobra.Command, c *api.Client, selector string) {
	sel, err := fleet.ParseSelector(selector)
	if err != nil || strings.TrimSpace(selector) == "" {
		return
	}
	hosts, err := cmdutil.FleetLabels(cmd.Context(), c)
	if err != nil {
		cmd.PrintErrln("warning: cannot list the hosts, so the selector is not compared with their labels")
		return
	}
	for _, warning := range fleet.Warnings([]fleet.Selector{sel}, slices.Values(hosts)) {
		cmd.PrintErrln(warning)
	}
}
