package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

// Each argument that a usage names is one that shells complete, or one that only the person
// knows. Whoever adds a command calls its arguments by the words of offers.
func TestEveryArgumentIsCompleted(t *testing.T) {
	free := []string{ // files, which shells complete by themselves, and what is new or free text
		"FILE", "POLICY.yaml", "FILE.afloat", "ORIG.o", "PATCHED.o", "KERNEL", "URL", "NAME", "KEY=VALUE", "KEY-", "DIR", "ACCOUNT", "PERSON", "",
	}
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		for i, word := range cmdutil.Arguments(cmd) {
			if slices.Contains(free, word) {
				continue
			}
			if cmdutil.Offers()[word] == nil && !strings.Contains(word, "|") {
				t.Errorf("%s: no shell completes %s: see offers", cmd.CommandPath(), word)
			} else if cmd.ValidArgsFunction == nil {
				t.Errorf("%s: argument %d, %s, is not completed", cmd.CommandPath(), i+1, word)
			}
		}
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	walk(New())
}
