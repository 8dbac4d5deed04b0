// Package standalone holds the settings of a host that updates itself without a server, and selects its updates.
package standalone

import (
	"time"

	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Settings are the section "standalone" of agent.yaml. They take the place of a policy.
type Settings struct {
	Selection
	// Restart allows restarts of the services that an update makes stale.
	Restart bool
	// Reboot is when the host may reboot, if an update needs that.
	Reboot          Window
	RebootWithUsers bool
	Checks          wire.HealthChecks
	// Schedule has the timer's calendar events, and Delay is its longest random delay.
	Schedule []string
	Delay    time.Duration
	Mail     []string
	MailOn   MailOn
	// FallbackAfter is how long a joined host waits for its server before it updates itself. 0 means for ever.
	FallbackAfter  time.Duration
	FallbackWindow Window
}

// MailOn says which runs are reported by mail.
type MailOn string

// The values of MailOn.
const (
	MailNever     MailOn = "never"
	MailOnFailure MailOn = "failure"
	MailOnChange  MailOn = "change" // and on failure
	MailAlways    MailOn = "always"
)

// Defaults returns the settings of a host without that section.
func Defaults() Settings {
	return Settings{
		Selection: Selection{Updates: SecurityUpdates}, Restart: true, RebootWithUsers: true,
		Schedule: []string{"06:00"}, Delay: time.Hour, Mail: []string{"root"}, MailOn: MailOnFailure,
		FallbackWindow: always(),
	}
}

// MayReboot reports whether the host may reboot now.
func (s Settings) MayReboot(now time.Time, usersLoggedIn bool) bool {
	blockedByUsers := usersLoggedIn && !s.RebootWithUsers
	return s.Reboot.Open(now) && !blockedByUsers
}

// Then returns what may follow an update that starts now. Without Restart it is never a reboot,
// because no order reboots without also restarting: the caller then asks MayReboot afterwards.
func (s Settings) Then(now time.Time, usersLoggedIn bool) packages.Then {
	switch {
	case !s.Restart:
		return packages.ThenNothing
	case s.MayReboot(now, usersLoggedIn):
		return packages.ThenRestartOrReboot
	}
	return packages.ThenRestart
}
