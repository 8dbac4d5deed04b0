package fleetcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/server/view"
)

// hostFilter holds the flags of "host list" that choose hosts. The server applies the selector.
type hostFilter struct {
	sel        string
	offline    bool
	conditions []string
	standings  []string
}

func (f *hostFilter) bind(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.sel, "select", "", "only hosts whose labels or facts match, for example env=prod,host.os=debian")
	cmd.Flags().BoolVar(&f.offline, "offline", false, "only offline hosts; --offline=false lists only online hosts")
	cmd.Flags().StringSliceVar(&f.standings, "standing", nil, "only hosts with one of these `values` under PATCHING: fine, scheduled, needs-you, unknown")
	cmd.Flags().StringSliceVar(&f.conditions, "condition", nil, "only hosts in one of these `conditions`: up-to-date, in-need, unknown")
}

// check refuses an unknown standing or condition, and gives the others their usual spelling.
func (f hostFilter) check(cmd *cobra.Command) error {
	return cmp.Or(checkChoices(cmd, "standing", f.standings, api.Standings(), "use fine, scheduled, needs-you or unknown"),
		checkChoices(cmd, "condition", f.conditions, []api.Condition{api.ConditionUpToDate, api.ConditionInNeed, api.ConditionUnknown}, "use up-to-date, in-need or unknown"))
}

func checkChoices[T ~string](cmd *cobra.Command, flag string, given []string, known []T, hint string) error {
	if cmd.Flags().Changed(flag) && len(given) == 0 {
		return fmt.Errorf("--%s is empty: %s", flag, hint)
	}
	for i, text := range given {
		given[i] = strings.Join(strings.Fields(strings.ToLower(text)), "-")
		if !slices.Contains(known, T(given[i])) {
			return fmt.Errorf("invalid --%s %.80q: %s", flag, text, hint)
		}
	}
	return nil
}

// apply returns the matching hosts in the order of the web UI's list. It reuses the slice.
func (f hostFilter) apply(cmd *cobra.Command, hosts []api.Host) []api.Host {
	if cmd.Flags().Changed("offline") {
		hosts = slices.DeleteFunc(hosts, func(h api.Host) bool { return h.Silent != f.offline })
	}
	if len(f.conditions) > 0 {
		hosts = slices.DeleteFunc(hosts, func(h api.Host) bool { return !slices.Contains(f.conditions, string(h.Condition)) })
	}
	if len(f.standings) > 0 {
		hosts = slices.DeleteFunc(hosts, func(h api.Host) bool { return !slices.Contains(f.standings, string(h.Standing)) })
	}
	slices.SortFunc(hosts, func(a, b api.Host) int { return cmp.Or(view.CompareNatural(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return hosts
}
