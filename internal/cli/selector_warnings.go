package cli

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

// checksOwnSelector lists the commands that warn of a selector themselves, because they change the
// labels or the hosts, get the warnings with their plan, or also read about hosts that are gone.
var checksOwnSelector = []string{
	"afloat access create", "afloat fix", "afloat host history", "afloat host label", "afloat host mode", "afloat host revoke", "afloat undo",
}

// warnOfSelectors makes all other commands below parent warn of a --select or --host that is probably mistyped.
func warnOfSelectors(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		warnOfSelectors(cmd)
		if cmd.Flags().Lookup("select") == nil || slices.Contains(checksOwnSelector, current(cmd).CommandPath()) {
			continue
		}
		run := cmd.RunE
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			err := run(cmd, args)
			_, refused := errors.AsType[*api.StatusError](err) // a refusal has its own hint
			_, unreachable := errors.AsType[*api.ConnectionError](err)
			if !refused && !unreachable && cmd.Flag("socket") != nil {
				warnOfSelector(cmd, err != nil)
			}
			return err
		}
	}
}

func warnOfSelector(cmd *cobra.Command, failed bool) {
	if host, _ := cmd.Flags().GetString("host"); failed && host != "" && !mayBeHost(cmd, host) {
		printSelectorWarnings(cmd, "name="+host)
	}
	printSelectorWarnings(cmd, cmd.Flag("select").Value.String())
}

func printSelectorWarnings(cmd *cobra.Command, selector string) {
	if selector == "" {
		return
	}
	nobody, warnings := cmdutil.SelectorWarnings(cmd.Context(), clientOf(cmd), selector)
	if nobody != "" {
		warnings = []string{nobody}
	}
	for _, warning := range warnings {
		cmd.PrintErrln(warning)
	}
}
