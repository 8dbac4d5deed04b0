package agentcmd

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/output"
)

// hookCheck is the result of "preflight --hooks".
type hookCheck struct {
	Refused []string `json:"refused_hooks"`
}

// checkHooks fails if the agent refuses a hook that an update needs. The package's upgrade runs it.
func (c *commands) checkHooks(cmd *cobra.Command) error {
	if _, err := os.Stat(c.folder.Config); err != nil && cmd.Flags().Changed("config") {
		return fmt.Errorf("--config: %w", err)
	}
	l, err := c.rescue(cmd)
	if err != nil {
		return err
	}
	warn(cmd, l.ProbeWarnings())
	result, text := hookCheck{append([]string{}, l.RefusedHooks()...)}, ""
	if len(result.Refused) == 0 {
		text = "The agent accepts all hooks that an update needs.\n"
	}
	return cmp.Or(output.Printf(cmd, result, "%s", text), refusalOf(result.Refused))
}

// refusalOf returns the error of a command that has found refused hooks, or nil without any.
func refusalOf(refused []string) error {
	if len(refused) == 0 {
		return nil
	}
	return errors.New("afloat cannot change this host until its hooks are repaired: " + strings.Join(refused, "; "))
}
