package attention

import (
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[A-Za-z0-9_.:@+,][A-Za-z0-9_.:@+,-]*$`)

// Command returns a command about a host or a package that can be pasted into a shell. Hosts that
// joined under an early release may have any name, also one that looks like a flag.
func Command(command, name, flags string) string {
	switch {
	case plainWord.MatchString(name):
		return command + " " + name + flags
	case strings.HasPrefix(name, "-"):
		return command + flags + " -- " + Quote(name)
	}
	return command + " " + Quote(name) + flags
}

// Quote returns text as one word for a shell.
func Quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
