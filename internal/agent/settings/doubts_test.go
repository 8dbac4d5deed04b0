package settings

import (
	"fmt"
	"strings"
	"testing"
)

func TestMistakenValuesAreAcceptedWithAWarning(t *testing.T) {
	for text, want := range map[string]string{
		"exclude-packages: [linux-]":                                              `line 1: exclude-packages entry "linux-" probably matches nothing: an entry must match the whole name; write "linux-*"`,
		"exclude-packages: ['linux.*']":                                           `write "linux*"`,
		"only-packages: Redis":                                                    `write "redis"`,
		"restarts: {always: [{unit: shop, packages: [python3-]}]}":                `write "python3-*"`,
		"standalone: {origins: [origin=Debian,label=Debian-Security]}":            `write "origin=Debian,label=Debian-Security" in quotes`,
		"standalone: {origins: [o=Debian,\n  l=Debian-Security]}":                 `in quotes`,
		"standalone: {origins: [o=Debian, l=Debian-Security]}":                    `write "o=Debian,l=Debian-Security" in quotes`,
		"standalone: {schedule: [Mon,Wed,Thu 09:00]}":                             `write "Mon,Wed,Thu 09:00" in quotes`,
		"standalone: {checks: {http: 'http://localhost/a,http://localhost/b'}}":   "is read as one URL",
		"standalone: {checks: {http: 'http://localhost:7480/ready'}}":             "afloat's own health URL",
		"verify-within: -1m":                                                      "verify-within -1m is negative",
		"exclude-packages: [linux-*, 'python3.*', NetworkManager, '/^linux-.*/']": "",
		"standalone: {origins: ['o=Debian','site=example.com', o=A, origin=B]}":   "",
		"standalone:\n  origins:\n  - o=Debian\n  - site=example.com":             "",
		"standalone: {schedule: ['Mon,Thu 09:00', daily, '12:00']}":               "",
	} {
		s, err := load(configDir(t, files{fileName: text}))
		if got := strings.Join(s.Warnings, "\n"); err != nil || !strings.Contains(got, want) || len(s.Warnings) != min(len(want), 1) {
			t.Errorf("%s: got %q, %v, want %s", text, got, err, want)
		}
	}
}

func TestAWarningNamesItsFile(t *testing.T) {
	s, err := load(configDir(t, files{"takeover.yaml": "exclude-packages: a-", fileName: "\nexclude-packages: b-"}))
	if err != nil || len(s.Warnings) != 2 || !strings.Contains(s.Warnings[0], "takeover.yaml: line 1") || !strings.Contains(s.Warnings[1], fileName+": line 2") {
		t.Errorf("got %q, %v", s.Warnings, err)
	}
}

func TestManyExclusionsStillApply(t *testing.T) {
	s, err := load(configDir(t, files{fileName: "exclude-packages: [" + strings.Repeat("a-, ", 2000) + "last]"}))
	if err != nil || !s.Standalone.Excludes("last") || len(s.Warnings) != maxDoubts+1 || !strings.Contains(s.Warnings[0], "2,001 entries") {
		t.Errorf("got %q, %v", s.Warnings, err)
	}
}

func TestSettingsTakeTheSpellingsOfPolicies(t *testing.T) {
	s, err := load(configDir(t, files{fileName: "ceiling: Observe\nvendor: Kpatch\nstandalone: {updates: All, schedule: 6am, reboot: Never, fallback-window: weekends, mail-on: Change, origins: Origin=Debian}"}))
	must(t, err)
	a := s.Standalone
	if got := fmt.Sprintln(s.Ceiling, s.Vendor.Name, a.Updates, a.Schedule, a.Reboot, a.FallbackWindow, a.MailOn, s.Warnings); got != "observe kpatch all [06:00] never weekends change []\n" {
		t.Error(got)
	}
}
