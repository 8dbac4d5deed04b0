package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

// amd64Only lists the commands that compile a kernel's sources or boot x86-64 guests.
// The value is the flag that makes a command do so, or "" if it always does.
var amd64Only = map[string]string{
	"afloat bundle build": "",
	"afloat cve fix":      "",
	"afloat cve list":     "fix", // as "afloat cves --fix"
	"afloat cve update":   "kernel",
	"afloat fix":          "build",
	"afloat kernel add":   "",
	"afloat kernel fetch": "",
	"afloat kernel list":  "archive",
	"afloat lab demo":     "",
	"afloat lab up":       "",
	"afloat publish":      "",
}

// refuseBuilds makes those commands, in every spelling, fail at once on another architecture.
func refuseBuilds(cmd *cobra.Command, arch string) {
	if arch == "amd64" {
		return
	}
	for _, sub := range cmd.Commands() {
		refuseBuilds(sub, arch)
	}
	flag, listed := amd64Only[current(cmd).CommandPath()]
	if !listed {
		return
	}
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		what := cmd.CommandPath()
		if flag != "" {
			if !cmd.Flags().Changed(flag) {
				return run(cmd, args)
			}
			what += " --" + flag
		}
		return cmdutil.WithHint(fmt.Errorf("cannot run %q on %s: live patches are built and tested only on amd64", what, arch),
			"run it on an amd64 machine; a server on %s can still roll out the bundles", arch)
	}
}
