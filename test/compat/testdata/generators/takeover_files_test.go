package takeover

import (
	"context"
	"os"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/settings"
)

// TestGenerate takes over a host on which apt's timer has to be turned off too.
func TestGenerate(t *testing.T) {
	h := Host{Root: fixtureDir, Run: func(_ context.Context, name string, args ...string) (string, error) {
		if name == "apt-config" {
			return "APT::Periodic::Unattended-Upgrade=1\n", nil
		}
		return "enabled\n", nil
	}}
	for _, dir := range []string{unitDir, "etc/afloat", "etc/apt/apt.conf.d", "var/lib"} {
		ensure(os.MkdirAll(h.path(dir), 0o755))
	}
	p := &Plan{Updater: unattendedUpgrades, Active: true, Exclude: []string{"db-*", "/^php[78]$/"}, Only: []string{"lib*"}}
	p.set("updates", "origins")
	p.set("origins", `origin=Docker\, Inc.,suite=${distro_codename}`)
	p.set("schedule", "Tue,Thu *-*-* 01:15:00")
	p.set("delay", "1h30m")
	p.set("restart", "false")
	p.set("reboot-with-users", "false")
	p.setReboot("02:30")
	p.setMail("ops@example.com", "change")
	s := settings.New(new(string), new(h.path("etc/afloat")))
	ensure(s.Load())
	checked(s.SaveImported(p.YAML()))
	ensure(h.StartTimers(t.Context(), checked(s.WithImported(p.YAML()))))
	ensure(h.TurnOff(t.Context(), p))
}
