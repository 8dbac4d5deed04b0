package agentcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/base/output"
)

// joinFlags say what a host allows once it has joined.
type joinFlags struct{ packages, reboots, takeover bool }

// afterJoin gives the host's updates to the server. A step that fails does not stop the others.
func (c *commands) afterJoin(cmd *cobra.Command, j joinFlags) (err error) {
	ctx, w := cmd.Context(), output.Messages(cmd)
	// A second agent on the machine, with its own state, leaves the machine's updater alone.
	primary := c.folder.State == agent.DefaultState
	if primary {
		if thisMachine.HasTimers() {
			fmt.Fprintln(w, "Turning afloat-update.timer off. "+untilAPolicyRuns)
		}
		err = c.stopStandalone(ctx, "/")
	}
	if j.reboots {
		err = errors.Join(err, setUpLoader(ctx, w))
	}
	if j.packages && !j.takeover && primary {
		j.takeover = c.offerTakeover(cmd)
	}
	switch {
	case ctx.Err() != nil:
		return errors.New("interrupted")
	case j.takeover:
		err = errors.Join(err, c.takeOverForServer(cmd, false))
	case j.packages:
		err = errors.Join(err, c.enablePackages(cmd))
	}
	if updates := j.packages || j.takeover; updates && primary && !j.reboots {
		warnWithoutKernelUpdates(cmd)
	}
	return err
}

// offerTakeover reports whether the administrator accepts the takeover. Otherwise it warns of what is left.
func (c *commands) offerTakeover(cmd *cobra.Command) bool {
	w := cmd.ErrOrStderr()
	t, err := c.planTakeover(cmd.Context())
	if err != nil {
		fmt.Fprintln(w, "warning:", err)
		return false
	}
	mayAsk := !cmd.Flags().Changed("takeover") && isTerminal(os.Stdin) && isTerminal(os.Stderr)
	if t.Active && mayAsk && len(t.Blockers) == 0 {
		fmt.Fprintf(w, "%s also installs updates here, outside of waves and health checks.\nTurn it off, and keep its exclusions? [y/N] ", t.Updater)
		if answersYes(cmd.Context(), os.Stdin) {
			return true
		}
	}
	const next = `; run "afloat-agent install --takeover"`
	if t.Active {
		fmt.Fprintf(w, "warning: %s stays on, and installs updates outside of waves and health checks%s\n", t.Updater, next)
	}
	rules := append(t.Exclude, t.Blockers...)
	if len(t.Only) > 0 {
		rules = append(rules, "all except "+strings.Join(t.Only, ", "))
	}
	if len(rules) > 0 && t.Settings != "" {
		fmt.Fprintf(w, "warning: rollouts ignore the exclusions of %s (%s)%s\n", t.Updater, strings.Join(rules, ", "), next)
	}
	return false
}

func isTerminal(f *os.File) bool {
	_, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
	return err == nil
}

// answersYes reads one line, unless the user interrupts the command first.
func answersYes(ctx context.Context, r io.Reader) bool {
	answer := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(io.LimitReader(r, 4096)).ReadString('\n') // the end of the input means no
		answer <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case word := <-answer:
		return word == "y" || word == "yes"
	case <-ctx.Done():
		return false
	}
}
