package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// describeTree returns the help, annotations and flags of a command and its subcommands, hidden ones included.
func describeTree(cmd *cobra.Command) string {
	var b strings.Builder
	fmt.Fprintln(&b, cmd.Long, cmd.UsageString(), cmd.Annotations, cmd.Hidden, cmd.Runnable())
	cmd.Flags().VisitAll(func(f *pflag.Flag) { fmt.Fprintf(&b, "%s %T %t\n", f.Name, f.Value, f.Hidden) })
	for _, sub := range cmd.Commands() {
		b.WriteString(describeTree(sub))
	}
	return b.String()
}

func TestACommandIsTheSameWithoutTheOthers(t *testing.T) {
	for _, want := range New().Commands() {
		root := newRoot(mountsFor([]string{want.Name(), "--help"}))
		if diff := cmp.Diff(describeTree(want), describeTree(lookup(root, want.Name()))); diff != "" {
			t.Errorf("afloat %s (-in the whole tree +alone):\n%s", want.Name(), diff)
		}
		if alone := len(root.Commands()) == 1; alone == want.Hidden {
			t.Errorf("afloat %s builds %d commands; only an old spelling needs the others", want.Name(), len(root.Commands()))
		}
	}
	for _, args := range [][]string{nil, {"--help"}, {"help", "status"}, {"__complete", "st"}, {"rollouts"}, {"get", "hosts"}} {
		if got, want := len(mountsFor(args)), len(mounts()); got != want {
			t.Errorf("%q gets %d of %d mounts", args, got, want)
		}
	}
}
