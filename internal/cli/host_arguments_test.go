package cli

import (
	"slices"
	"testing"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

func TestEveryCommandThatSelectsHostsTakesTheirNames(t *testing.T) {
	// A key is limited by labels, and the argument of "afloat host" is a subcommand.
	exempt := []string{"afloat access create", "afloat host"}
	var walk func(*cobra.Command)
	walk = func(cmd *cobra.Command) {
		selects := cmd.Flags().Lookup("select") != nil || cmd.Flags().Lookup("host") != nil
		if selects && !slices.Contains(exempt, cmd.CommandPath()) && !slices.Contains(cmdutil.Arguments(cmd), "HOST") {
			t.Errorf("%s takes no HOST: add it to takesHosts", cmd.CommandPath())
		}
		for _, sub := range cmd.Commands() {
			if !sub.Hidden {
				walk(sub)
			}
		}
	}
	root := New()
	walk(root)
	for path := range takesHosts {
		if cmd := lookup(root, path[len("afloat "):]); cmd.CommandPath() != path || cmd.Flags().Lookup("select") == nil || cmd.Flag("socket") == nil {
			t.Errorf("%s is no command with --select and --socket", path)
		}
	}
}
