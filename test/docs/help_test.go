package docs

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/agent/agentcmd"
	"github.com/afloat-project/afloat/internal/cli"
)

// helpVerbs are the words that a command's Short may start with. Add verbs as needed.
var helpVerbs = strings.Fields(`Abort Accept Add Allow Apply Approve Back Block Build Check Compare Confirm Create Delete Download End Enrol
	Enroll Explain Export Fetch Find Fix Follow Forecast Free Import Inject Install Join Keep Lift List Manage Move Patch Pause Preview Print
	Reboot Record Rehearse Release Remove Restore Resume Revert Revoke Roll Run Send Set Show Sign Simulate Skip Start Stop Store
	Swap Test Unblock Undo Upload Validate Verify Watch Withdraw Write`)

func helpProblems(cmd *cobra.Command) (problems []string) {
	verb, _, _ := strings.Cut(cmd.Short, " ")
	if !slices.Contains(helpVerbs, strings.TrimSuffix(verb, ",")) || strings.HasSuffix(cmd.Short, ".") {
		problems = append(problems, "Short must start with one of helpVerbs and have no full stop: "+cmd.Short)
	}
	shown := false
	for line := range strings.Lines(strings.ReplaceAll(cmd.Example, "\\\n", " ")) {
		problems = append(problems, checkLine(line, false, checkComplete)...)
		for _, words := range invocations(line) {
			if called, _, err := find(sharedPrograms[words[0]], words, false); err == nil && strings.HasPrefix(called.CommandPath()+" ", cmd.CommandPath()+" ") {
				shown = true
			}
		}
	}
	if !shown {
		problems = append(problems, "no Example calls the command")
	}
	return problems
}

// TestHelp checks that each visible command's help starts with a verb and has examples that parse.
func TestHelp(t *testing.T) {
	var walk func(*cobra.Command)
	walk = func(cmd *cobra.Command) {
		if cmd.Hidden {
			return
		}
		for _, problem := range helpProblems(cmd) {
			t.Errorf("%s: %s", cmd.CommandPath(), problem)
		}
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	walk(cli.New())
	walk(agentcmd.New(nil))

	for _, broken := range []*cobra.Command{
		{Use: "afloat", Short: "The hosts", Example: "  afloat status"},
		{Use: "afloat", Short: "List hosts"},
		{Use: "afloat", Short: "List hosts", Example: "  afloat status --absent"},
		{Use: "afloat", Short: "List hosts", Example: "  afloat hosts"},
	} {
		if len(helpProblems(broken)) == 0 {
			t.Errorf("the check accepts %q with the example %q", broken.Short, broken.Example)
		}
	}
}
