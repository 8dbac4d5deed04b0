package restart

import (
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/software"
)

// agentUnit is restarted by its package, and never by itself.
const agentUnit = "afloat-agent.service"

// Auditd refuses manual restarts on RHEL, but not on Debian.
const Auditd = "auditd.service"

// Default returns why afloat leaves a unit running unless restarts.always lists it, or "".
func Default(unit string) reason.Code {
	switch {
	case software.ByReboot.Has(unit):
		return reason.RestartByReboot
	case unit == agentUnit, software.Unsafe.Has(unit), software.Idle.Has(unit):
		return reason.RestartUnsafe
	}
	return ""
}

// Idle reports whether a unit only waits, as a login prompt does. Its old code needs nobody's attention.
func Idle(unit string) bool { return unit == agentUnit || software.Idle.Has(unit) }

// userControlled are the units of logins, of users' own services and crontabs, and of single connections.
var userControlled = lazy.Regexp(`^(user(-runtime-dir)?@|session-.*\.scope$|cron-.+-([0-9]+|[0-9a-f]{32})\.(service|timer)$|[^@]+@[0-9]+(-[0-9_]+|-[^-]+:[0-9]+){2,}\.service$)`)

// UserControlled reports whether a user or a remote client can make a unit fail, so that it gives no evidence about a change.
func UserControlled(unit string) bool { return userControlled().MatchString(unit) }

var jobRunners = lazy.Regexp(`^((ana|f|in)?crond?|atd|sshd?|dropbear|slurmd)\.service$`)

// RunsUsersJobs reports whether a unit's use of resources is mostly up to the host's users.
func RunsUsersJobs(unit string) bool { return UserControlled(unit) || jobRunners().MatchString(unit) }
