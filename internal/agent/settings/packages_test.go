package settings

import (
	"strings"
	"testing"
)

func TestEnablePackages(t *testing.T) {
	for _, f := range []files{{}, {fileName: "name: web\npackages: false\n"}, {fileName: "packages: true\nname: web\n"}} {
		dir := configDir(t, f)
		s, err := load(dir, "--packages")
		must(t, err)
		must(t, s.EnablePackages())
		if s, err = load(dir); err != nil || !s.Packages.Enabled || (s.Name == "web") != (len(f) > 0) {
			t.Errorf("%v: got %+v, %v", f, s.Packages, err)
		}
	}
}

func TestInvalidPackageSettings(t *testing.T) {
	for _, text := range []string{"package-cache-mb: 0", "package-cache-mb: 9999999999999", "updates-refresh: 1ms", "packages: maybe"} {
		if _, err := load(configDir(t, files{fileName: text})); err == nil || !strings.Contains(err.Error(), "line 1") {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func TestSettlingFitsInATrial(t *testing.T) {
	for text, ok := range map[string]bool{
		"settle-for: 0s": true, "settle-for: 1m": true, "verify-within: 1s": true, "settle-for: 2m\nverify-within: 20m": true,
		"settle-for: 2m": false, "settle-for: -1s": false, "settle-for: 30s\nverify-within: 1m": false,
	} {
		if _, err := load(configDir(t, files{fileName: text})); (err == nil) != ok || !ok && !strings.Contains(err.Error(), "settle-for") {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

func TestEnablePackagesBesideOtherSettings(t *testing.T) {
	for _, text := range []string{
		`standalone: {updates: security}`, `standalone: {origins: []}`, `standalone: {schedule: "06:00"}`, `standalone: {delay: 0}`,
		`standalone: {updates: security, origins: [], schedule: "*-02-29", delay: 0}`, "standalone:\n  checks:\n  - {unit: a.service}",
	} {
		for _, head := range []string{"", "# comment\nsettle-for: 0\n", "# comment\r\n# comment\r\n"} {
			s, err := load(configDir(t, files{fileName: head + text + "\n"}))
			must(t, err)
			if err := s.EnablePackages(); err != nil {
				t.Errorf("%q: %v", head+text, err)
			}
		}
	}
}
