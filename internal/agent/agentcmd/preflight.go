package agentcmd

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/base/output"
)

func (c *commands) preflight() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "preflight",
		Short: "Say what would keep this host from rebooting by order, and what would not survive it",
		Long: "Say what would keep this host from rebooting by order, and what would not survive it. The agent asks the same\n" +
			"before each ordered reboot. It changes nothing, and fails if a reboot would be held up.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := c.local(cmd)
			if err != nil {
				return err
			}
			p, err := l.Preflight(cmd.Context())
			if err != nil {
				return err
			}
			err = output.Print(cmd, p, func(w io.Writer) error { return printPreflight(w, p) })
			if err == nil && !p.Clear() {
				err = errors.New("this host would not reboot by order now")
			}
			return err
		},
	}
	return output.AddFlags(cmd)
}

func printPreflight(w io.Writer, p executor.Preflight) error {
	var lines []string
	add := func(what string, all []string) {
		for _, one := range all {
			lines = append(lines, what+one)
		}
	}
	if p.Unable != "" {
		add("not able to: ", []string{p.Unable})
	}
	add("not now: ", p.Objections)
	add("would be lost: ", p.Losses.Heavy)
	add("fails already: ", p.Wrong)
	add("would change: ", p.Losses.Light)
	for _, s := range p.Stale {
		add("wants a restart: ", []string{s.String()})
	}
	if p.Clear() {
		add("", []string{"nothing keeps this host from rebooting by order"})
	}
	for _, line := range lines {
		if _, err := fmt.Fprintln(w, line); err != nil {
			return err
		}
	}
	return nil
}
