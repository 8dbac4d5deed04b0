package monitoring

import (
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

var (
	nrpeSetting = lazy.Regexp(`^(\w+)(?:\[(.+?)\])?\s*=\s*(.*)$`)
	// ofResources matches the plugins whose results an update changes without any fault, or that vary by themselves.
	ofResources = lazy.Regexp(`\bcheck_(load|users|disk|swap|mem|memory|cpu|uptime|apt|yum|updates|running_kernel|ntp\w*|mailq)(\.\w+)?(\s|$)`)
	oneProcess  = lazy.Regexp(`\s(-[Ca]|--(command|argument-array|ereg-argument-array))`)
)

// nrpeChecks returns the commands that test a service and need no arguments from the monitoring server.
// It reads only root's files, because they also name the user.
func (h Host) nrpeChecks() (checks []Check) {
	userName, prefix, commands := "nagios", "", map[string]string{}
	files := 0
	var read func(file string)
	read = func(file string) {
		if files++; files > maxFiles {
			return
		}
		for line := range strings.Lines(h.read(file)) {
			setting := nrpeSetting().FindStringSubmatch(strings.TrimSpace(line))
			if setting == nil {
				continue
			}
			switch value := setting[3]; setting[1] {
			case "nrpe_user":
				userName = value
			case "command_prefix":
				prefix = value + " "
			case "command":
				commands[setting[2]] = value
			case "include", "include_file":
				read(value)
			case "include_dir":
				for _, included := range h.filesIn(value, ".cfg") {
					read(included)
				}
			}
		}
	}
	read("/etc/nagios/nrpe.cfg")
	account, found := unprivileged(userName)
	for name, command := range commands {
		countsProcesses := strings.Contains(command, "check_procs") && !oneProcess().MatchString(command)
		testsService := !ofResources().MatchString(command) && !countsProcesses
		if found && testsService && !strings.Contains(command, "$ARG") {
			// NRPE takes $$ for one dollar sign, and gives the command to a shell.
			checks = append(checks, Check{Name: "nrpe-" + name, account: account, args: []string{"/bin/sh", "-c", prefix + strings.ReplaceAll(command, "$$", "$")}})
		}
	}
	return checks
}
