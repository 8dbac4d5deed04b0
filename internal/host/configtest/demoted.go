package configtest

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/host/transient"
)

// A test that runs as root may open any file that the configuration names, and nothing tells who can change those.
// That gives nobody a new right if the service is about to start, and to do the same. Otherwise the test is demoted.

const nobody = 65534

// demote returns the check as the user nobody, if it would run as root. A built-in one then rarely gets to its end,
// but most programs parse their configuration before they need any rights.
func (c check) demote() check {
	if c.user != nil || os.Geteuid() != 0 {
		return c
	}
	c.user, c.partial = &subprocess.User{UID: nobody, GID: nobody}, !c.hook
	general := c.Complaint
	c.Complaint = func(status int, output string) string {
		if status == transient.NotFinished { // nobody's other processes can kill it
			return ""
		}
		complaint := general(status, output)
		if c.partial && (denied().MatchString(complaint) || !position().MatchString(complaint)) {
			return ""
		}
		return complaint
	}
	return c
}

// position matches a line's number. A complaint without one may be another way to say that the test lacks a right.
var position = lazy.Regexp(`(?i)\bline:? \d+|/[\w.@+-]+:\d+\b`)

// hasPrivateVariables reports whether the service's environment may have secrets, which a demoted test would show.
func (c start) hasPrivateVariables() bool {
	for _, line := range linesOf(c.get("EnvironmentFiles")) {
		pattern, _, _ := strings.Cut(line, " (ignore_errors=")
		paths, _ := filepath.Glob(c.path(pattern)) // systemd cannot use a malformed pattern either
		for _, path := range paths {
			if !isPublic(path) {
				return true
			}
		}
	}
	return c.wrapped && len(c.env) > 0
}

// isPublic reports whether any user can read a file.
func isPublic(path string) bool {
	const othersRead, othersEnter = 0o004, 0o001
	path, err := filepath.EvalSymlinks(path)
	for need := os.FileMode(othersRead); err == nil && path != "/"; path, need = filepath.Dir(path), othersEnter {
		if info, err := os.Stat(path); err != nil || info.Mode()&need == 0 {
			return false
		}
	}
	return err == nil
}
