package settings

import (
	"fmt"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/standalone"
)

func TestStandalone(t *testing.T) {
	s, err := load(configDir(t, files{fileName: "exclude-packages: linux-*\nstandalone:\n  reboot: 02:00\n  mail: ops@example.com\n  checks: [{unit: shop.service}]\n  fallback-after: 2d\n"}))
	must(t, err)
	rules, err := s.Restarts()
	must(t, err)
	a := s.Standalone
	got := fmt.Sprintln(a.Updates, a.Excludes("linux-base"), a.Reboot, a.Mail, a.Checks, a.FallbackAfter, rules.Excluded)
	if got != "security true 02:00 [ops@example.com] [unit shop.service] 48h0m0s [linux-*]\n" {
		t.Error(got)
	}
	for text, want := range map[string]string{
		"exclude-packages: [libc6$]":           "regular expression such as",
		"only-packages: ['/(a/']":              "missing closing )",
		"standalone: {updates: some}":          "security, all, origins",
		"standalone: {updates: origins}":       "origins is empty",
		"standalone: {origins: [Debian]}":      `KEY=VALUE; write "origin=Debian"`,
		"standalone: {origins: [example.com]}": `write "site=example.com"`,
		"standalone: {reboot: true}":           "never, always",
		"standalone: {mail: [-oi]}":            "invalid mail address",
		`standalone: {schedule: "6:00\n7:00"}`: "invalid schedule",
		"standalone: {schedule: []}":           "schedule is empty",
		"standalone: {delay: -1h}":             "invalid duration",
		"standalone: {checks: [shop]}":         "{unit: NAME}",
		"standalone: {checks: [{http: shop}]}": "expected a URL",
		"standalone: {reboots: always}":        "reboot",
	} {
		if _, err := load(configDir(t, files{fileName: text})); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), fileName) {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func TestImportedSettings(t *testing.T) {
	dir := configDir(t, files{fileName: "exclude-packages: vim\nstandalone: {reboot: never, origins: o=b}\n", "takeover.yaml": "exclude-packages: old\n"})
	s, err := load(dir)
	must(t, err)
	text := []byte("exclude-packages: db*\nstandalone: {reboot: always, updates: origins, origins: o=a}\n")
	preview, err := s.WithImported(text)
	must(t, err)
	if backup, err := s.SaveImported(text); err != nil || backup == "" {
		t.Errorf("the earlier file was not kept: %v", err)
	}
	s, err = load(dir)
	must(t, err)
	for _, a := range []standalone.Settings{preview, s.Standalone} {
		if got := fmt.Sprintln(a.Exclude.Strings(), a.Reboot, a.Updates, a.Origins); got != "[db* vim] never origins [o=b]\n" {
			t.Error(got)
		}
	}
	if _, err := load(configDir(t, files{"takeover.yaml": "ceiling: act"})); err == nil || !strings.Contains(err.Error(), "takeover.yaml") {
		t.Errorf("got %v", err)
	}
}
