package takeover

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/settings"
)

// fakeHost answers for apt-config and systemctl. The lab suite "takeover" has the real ones.
type fakeHost struct {
	Host
	apt, interval, event string
	enabled, active      map[string]bool
	failing              string // a command's first argument, such as a verb of systemctl
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newHost(t *testing.T, timer string, files map[string]string) *fakeHost {
	f := &fakeHost{enabled: map[string]bool{timer: true}, active: map[string]bool{timer: true}}
	f.Host = Host{t.TempDir(), f.run}
	for _, name := range []string{"run/systemd/system/x", "var/lib/x", unitDir + "x", "etc/apt/apt.conf.d/x", "usr/sbin/sendmail"} {
		files[name] = ""
	}
	for name, text := range files {
		must(t, os.MkdirAll(filepath.Dir(f.path(name)), 0o755))
		must(t, os.WriteFile(f.path(name), []byte(text), 0o755))
	}
	return f
}

func (f *fakeHost) run(_ context.Context, name string, args ...string) (string, error) {
	switch verb := args[0]; {
	case name == "lsb_release":
		return "Ubuntu\n", nil
	case name == "apt-config" && args[3] == "APT::Periodic":
		return "APT::Periodic::Unattended-Upgrade=" + cmp.Or(f.interval, "1") + "\n", nil
	case name == "apt-config":
		return strings.ReplaceAll("\n"+f.apt, "\n", "\nUnattended-Upgrade::"), nil
	case verb == f.failing:
		return "", errors.New("failed")
	case verb == "show":
		return "TimersCalendar={ OnCalendar=" + cmp.Or(f.event, "*-*-* 04:00:00") + " ; next_elapse=n/a }\nRandomizedDelayUSec=1h 30min\n", nil
	case verb == "is-enabled" && f.enabled[args[1]]:
		return "enabled\n", nil
	case verb == "is-active" && f.active[args[1]]:
		return "active\n", nil
	case verb == "enable", verb == "disable":
		f.enabled[args[1]] = verb == "enable"
	case verb == "start", verb == "stop":
		f.active[args[1]] = verb == "start"
	}
	return "disabled\n", nil
}

// expect checks that the agent accepts the translation, and that it has a text.
func (f *fakeHost) expect(t *testing.T, want string) {
	t.Helper()
	p, err := f.Inspect(t.Context())
	must(t, err)
	s := settings.New(new(string), &f.Root)
	must(t, s.Load())
	_, err = s.WithImported(p.YAML())
	must(t, err)
	got := strings.Join(strings.Fields(string(p.YAML())), " ") + " NOTE " + strings.Join(p.Notes, ";") + " BLOCK " + strings.Join(p.Blockers, ";") + "END"
	if !strings.Contains(got, want) {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestLostExclusions(t *testing.T) {
	f := newHost(t, aptTimer, map[string]string{"usr/bin/unattended-upgrade": ""})
	for config, want := range map[string]int{
		"Package-Blacklist::=linux-(?!libc)": 1, "Package-Whitelist-Strict=true": 1, "Package-Blacklist::=linux-": 0, "Update-Days::=Dienstag": 0,
	} {
		f.apt = config
		p, err := f.Inspect(t.Context())
		must(t, err)
		if len(p.LostExclusions) != want {
			t.Errorf("%s: lost %q, want %d", config, p.LostExclusions, want)
		}
	}
}

func TestExclusionsDoNotDependOnNeedrestart(t *testing.T) {
	f := newHost(t, aptTimer, map[string]string{"usr/bin/unattended-upgrade": "", "usr/sbin/needrestart": "", "etc/needrestart/needrestart.conf": "{"})
	f.apt, f.failing = "Package-Blacklist::=linux-", "-e" // perl fails
	if _, err := f.Inspect(t.Context()); err == nil {
		t.Error("a takeover accepts a broken needrestart.conf")
	}
	p, err := f.InspectUpdater(t.Context())
	must(t, err)
	if got := strings.Join(p.Exclude, " "); got != "linux-*" {
		t.Errorf("excluded %q, want linux-*", got)
	}
}

func TestUnattendedUpgrades(t *testing.T) {
	f := newHost(t, aptTimer, map[string]string{"usr/bin/unattended-upgrade": ""})
	f.expect(t, "BLOCK unattended-upgrades allows no origin")
	for config, want := range map[string]string{
		"DevRelease=auto":                                  `origins: "origin=Ubuntu,suite=${distro_codename}-security" schedule: "*-*-* 04:00:00" delay: 1h30m NOTE  BLOCK END`,
		`Allowed-Origins::=Google, Inc.:stable`:            `"origin=Google\\, Inc.,suite=stable"`,
		`allowed-origins::=http\://x.org stable`:           `"origin=http://x.org,suite=stable"`,
		"Origins-Pattern::=v=12":                           `BLOCK invalid origin "v=12"`,
		"Package-Blacklist::=linux-":                       `exclude-packages: "linux-*"`,
		`Package-Blacklist::=libstdc\+\+6$`:                `exclude-packages: "libstdc++6"`,
		`Package-Blacklist::=^php8.2.*`:                    `exclude-packages: "php8?2*"`,
		"Package-Blacklist::=nginx*|vim":                   `exclude-packages: "/^(?:nginx*|vim)/"`,
		"Package-Blacklist::=linux-(?!libc)":               "BLOCK Package-Blacklist",
		"Package-Blacklist::=":                             "excludes every package",
		"Package-Blacklist::=db\nAutomatic-Reboot=1":       "NOTE automatic reboots: without a drain",
		"Package-Blacklist=vim":                            "NOTE Package-Blacklist",
		"Package-Whitelist::=vim":                          "BLOCK Package-Whitelist",
		"Automatic-Reboot=true":                            "reboot: always",
		"Update-Days::=Tue\nUpdate-Days::=0":               `schedule: "Sun,Tue *-*-* 04:00:00"`,
		"Update-Days::=Dienstag":                           "BLOCK Update-Days",
		"Mail=a@example.com, b\nMailOnlyOnError=1":         `mail: - "a@example.com" - b mail-on: failure`,
		"Remove-Unused-Dependencies=true":                  "NOTE Remove-Unused-Dependencies",
		"Automatic-Reboot=true\nAutomatic-Reboot-Time=+90": "NOTE Automatic-Reboot-Time",
		"Automatic-Reboot=yes\nAutomatic-Reboot-Time=2:30\nAutomatic-Reboot-WithUsers=0": `reboot: "02:30" reboot-with-users: false`,
	} {
		f.apt = "Allowed-Origins::=${distro_id}:${distro_codename}-security\n" + config
		f.expect(t, want)
	}
	f.apt, f.enabled, f.active = "Automatic-Reboot=true", nil, nil
	f.expect(t, "NOTE automatic reboots: they stay off")
}

func TestDNFAutomatic(t *testing.T) {
	for config, want := range map[string]string{
		"[commands]\nrandom_sleep = 600\n[email]\nemail_to = x":                     `updates: all schedule: "*-*-* 04:00:00" delay: 1h40m NOTE  BLOCK END`,
		"[commands]\nupgrade_type = security\nreboot = when-needed":                 "updates: security reboot: always",
		"[commands]\nreboot = when-needed\nreboot_command = \"shutdown -r 03:00\"":  `reboot: "03:00"`,
		"[commands]\nreboot = when-needed\nreboot_command = touch /run/reboot-soon": "NOTE reboot_command",
		"[base]\nexclude = kernel*,\n  php[78]":                                     `exclude-packages: - "kernel*" - "/^php[78]$/"`,
		"[base]\nexcludepkgs = *.i686":                                              `BLOCK the pattern "*.i686"`,
		"[base]\nexclude = java-11-openjdk* kernel-5.14*":                           `BLOCK the pattern "kernel-5.14*"`,
		"[base]\nexclude = kernel.*":                                                `BLOCK the pattern "kernel.*"`,
		"[base]\nproxy_password = secret":                                           "NOTE base.proxy_password: afloat has no such setting BLOCK",
		"[emitters]\nemit_via = email\n[email]\nemail_to = ops":                     "mail: ops mail-on: change",
	} {
		newHost(t, installTimer, map[string]string{"etc/dnf/automatic.conf": config}).expect(t, want)
	}
	_, err := newHost(t, installTimer, map[string]string{"etc/dnf/automatic.conf": "[base]\nexclude"}).Inspect(t.Context())
	if err == nil || !strings.Contains(err.Error(), "automatic.conf: line 2") {
		t.Errorf("got %v", err)
	}
}

func TestCronJobsAreNamed(t *testing.T) {
	newHost(t, "", map[string]string{"etc/cron.d/up": "0 4 * * * root /usr/bin/unattended-upgrade -v"}).expect(t, "cron.d/up also runs")
	newHost(t, "", map[string]string{"etc/cron.d/up": "# 0 4 * * * root unattended-upgrade\n@daily root ls /var/log/unattended-upgrades"}).expect(t, "NOTE  BLOCK")
}

// The fake apt-config ignores afloat's file, as the real one does if apt.conf has the key.
func TestRestoreUndoesExactlyTurnOff(t *testing.T) {
	for timer, file := range map[string]string{aptTimer: "usr/bin/unattended-upgrade", installTimer: "etc/dnf/automatic.conf"} {
		for _, state := range [][2]bool{{true, true}, {true, false}, {false, true}, {false, false}} {
			f := newHost(t, "dnf-automatic.timer", map[string]string{file: ""}) // that one only downloads
			f.enabled[timer], f.active[timer] = state[0], state[1]
			enabled, active := maps.Clone(f.enabled), maps.Clone(f.active)
			for _, f.failing = range []string{"disable", "", ""} {
				p, err := f.Inspect(t.Context())
				must(t, err)
				if err := f.TurnOff(t.Context(), p); f.failing == "" {
					must(t, err)
				}
			}
			if f.enabled[timer] || f.active[timer] || !f.active["dnf-automatic.timer"] || !f.TakenOver() {
				t.Errorf("%s %v: after the takeover: %v, %v", timer, state, f.enabled, f.active)
			}
			must(t, f.Restore(t.Context()))
			if !maps.Equal(enabled, f.enabled) || !maps.Equal(active, f.active) || f.TakenOver() || f.has(aptSwitch) {
				t.Errorf("%s %v: after the restore: %v, %v", timer, state, f.enabled, f.active)
			}
		}
	}
}

func TestAWeeklyIntervalThinsOnlyADailyTimer(t *testing.T) {
	f := newHost(t, aptTimer, map[string]string{"usr/bin/unattended-upgrade": ""})
	f.interval = "7"
	f.expect(t, ` *-*-* 04:00:00"`)
	for _, f.event = range []string{"*-*-01 04:00:00", "*-*-01,15 04:00:00"} {
		f.expect(t, `schedule: "`+f.event)
	}
}

func TestUnattendedUpgradesStaysOffIfInstalledLater(t *testing.T) {
	f := newHost(t, aptTimer, map[string]string{})
	must(t, f.TurnOff(t.Context(), &Plan{}))
	if !f.has(aptSwitch) || !f.active[aptTimer] {
		t.Error("want apt's timer on, and unattended-upgrades off")
	}
}

func TestDropInsAreNamed(t *testing.T) {
	const dir = unitDir + "apt-daily-upgrade.service.d/"
	f := newHost(t, aptTimer, map[string]string{unattendedProgram: "", dir + "freeze.conf": "[Unit]\nConditionPathExists=!/etc/freeze\n",
		dir + "snapshot.conf": "[Service]\n ExecStartPre = /usr/bin/snapper create\n", dir + "nice.conf": "[Service]\n#ExecStartPre=x\nNice=19\n"})
	f.apt = "Origins-Pattern::=origin=Debian"
	p, err := f.Inspect(t.Context())
	must(t, err)
	blockers, notes := strings.Join(p.Blockers, "\n"), strings.Join(p.Notes, "\n")
	if len(p.Blockers) != 2 || !strings.Contains(blockers, "freeze.conf has ConditionPathExists") || !strings.Contains(blockers, "snapshot.conf has ExecStartPre") || !strings.Contains(notes, "nice.conf") {
		t.Errorf("blockers:\n%s\nnotes:\n%s", blockers, notes)
	}
}
