package cli

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// refuseSecondSelector makes every command refuse two different values of --select. The second
// would replace the first, and so select hosts that the first was meant to spare. The same goes for the
// other flags that choose what a command is about.
func refuseSecondSelector(cmd *cobra.Command) {
	if f := cmd.Flags().Lookup("select"); f != nil {
		f.Value = singleSelector{f.Value}
	}
	for _, name := range []string{"host", "package", "rollout", "match", "state", "kind"} {
		// The server's --state is a directory, which a unit's drop-in may override.
		isFilter := name != "state" || cmd.Name() == "list"
		if f := cmd.Flags().Lookup(name); f != nil && isFilter && f.Value.Type() == "string" && f.DefValue == "" {
			f.Value = singleChoice{f.Value}
		}
	}
	for _, sub := range cmd.Commands() {
		refuseSecondSelector(sub)
	}
}

type singleChoice struct{ pflag.Value }

func (s singleChoice) Set(value string) error {
	if first := s.String(); first != "" && first != value {
		return fmt.Errorf("the flag is given twice, and takes one value; run the command once for %q and once for %q", first, value)
	}
	return s.Value.Set(value)
}

type singleSelector struct{ pflag.Value }

func (s singleSelector) Set(selector string) error {
	if first := s.String(); first != "" && first != selector {
		return fmt.Errorf("the flag is given twice; for the hosts that match both, write --select '%s,%s'", first, selector)
	}
	return s.Value.Set(selector)
}
