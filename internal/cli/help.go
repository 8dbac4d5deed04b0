package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// everyday are the commands of the weekly job, in the order of the root help.
var everyday = []string{"status", "need", "fix", "undo", "unblock", "host", "apply", "policy", "rollout", "report", "web"}

// shortenHelp makes the root help describe only the everyday commands. "afloat help --all" describes all.
func shortenHelp(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	help := lookup(root, "help")
	all := help.Flags().Bool("all", false, "describe all commands")
	root.RemoveCommand(help) // cobra adds it again when it runs; the reference pages leave it out
	full := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd != root || *all {
			full(cmd, args)
			return
		}
		fmt.Fprint(root.OutOrStdout(), shortHelp(root))
	})
}

func shortHelp(root *cobra.Command) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s.\n\nUsage:\n  afloat COMMAND\n\nEveryday commands:\n", root.Short)
	for _, name := range everyday {
		fmt.Fprintf(&b, "  %-9s %s\n", name, lookup(root, name).Short)
	}
	b.WriteString("\nMore commands:\n")
	for _, group := range root.Groups() {
		var names []string
		for _, cmd := range root.Commands() {
			if cmd.GroupID == group.ID && cmd.IsAvailableCommand() && !slices.Contains(everyday, cmd.Name()) {
				names = append(names, cmd.Name())
			}
		}
		fmt.Fprintf(&b, "  %-9s %s\n", strings.TrimSuffix(group.Title, " commands:")+":", strings.Join(names, ", "))
	}
	b.WriteString(`
To get started, run "afloat demo", or "afloat server" and then "afloat token create".
Run "afloat COMMAND --help" for one command, or "afloat help --all" for a line on each.
`)
	return b.String()
}
