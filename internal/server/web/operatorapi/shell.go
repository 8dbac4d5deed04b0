package operatorapi

import (
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[A-Za-z0-9_.:@+,][A-Za-z0-9_.:@+,-]*$`)

// hostCommand returns a command about a host that can be pasted into a shell. Hosts that
// joined under an early release may have any name, also one that looks like a flag.
func hostCommand(command, name, flags string) string {
	if plainWord.MatchString(name) {
		return command + " " + name + flags
	}
	quoted := "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
	if strings.HasPrefix(name, "-") {
		return command + flags + " -- " + quoted
	}
	return command + " " + quoted + flags
}
