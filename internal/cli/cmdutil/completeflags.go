package cmdutil

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/builder/kit"
)

// CompleteFlags completes --kernel and --select on every command that has them.
func CompleteFlags(cmd *cobra.Command) {
	// Registering fails for a command without the flag, or with a completion of its own.
	_ = cmd.RegisterFlagCompletionFunc("kernel", completeKernel)
	_ = cmd.RegisterFlagCompletionFunc("select", completeSelector)
	for _, sub := range cmd.Commands() {
		CompleteFlags(sub)
	}
}

// completeKernel offers the kernels whose kits are in the cache.
func completeKernel(*cobra.Command, []string, string) (names []string, _ cobra.ShellCompDirective) {
	if cache, err := kit.UserCache(); err == nil {
		entries, _ := cache.List() // an unreadable cache offers nothing
		for _, e := range entries {
			if e.State == "ready" {
				names = append(names, e.Kernel)
			}
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

// completeSelector completes the last term of a selector: first a label's key, then its value.
func completeSelector(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
	if cmd.Flag("socket") == nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	start := strings.LastIndexByte(typed, ',') + 1
	key, _, hasValue := strings.Cut(typed[start:], "=")
	offered := map[string]bool{}
	known(allHosts, func(h api.Host) string {
		labels := map[string]string{"name": h.Name}
		maps.Copy(labels, h.Labels)
		for k, v := range labels {
			switch {
			case !hasValue:
				offered[typed[:start]+k+"="] = true
			case k == strings.TrimSuffix(key, "!"):
				offered[typed[:start]+key+"="+v] = true
			}
		}
		return ""
	})(cmd)
	if hasValue {
		return slices.Sorted(maps.Keys(offered)), cobra.ShellCompDirectiveNoFileComp
	}
	return slices.Sorted(maps.Keys(offered)), cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
}
