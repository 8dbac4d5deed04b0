package publish

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestSettingsErrorsNameTheLine(t *testing.T) {
	for text, want := range map[string]string{
		"key: k\nserver: s\nminSeverty: high":               `line 3, column 1: unknown field "minSeverty"`,
		"key: k\nserver: s\nminSeverity: severe":            "line 3, column 1: minSeverity must be",
		"key: k\nkernels: [6.1.0-47-amd64]":                 "line 2, column 11: invalid kernel",
		"key: k\nserver: https://localhost":                 "line 2, column 1: server needs apiKeyFile",
		"key: k\nserver: http://localhost":                  "line 2, column 1: server must be an https:// URL",
		"key: k\nserver: s\nkeep: 0s":                       "line 3, column 7: invalid duration",
		"key: k\nserver: s\nfeed: .":                        "line 3, column 1: feed must not contain",
		"key: k\nserver: s\nsignKey: m":                     "line 3, column 1: signKey needs signCert",
		"key: k\nserver: s\ntrustCommits: true":             "line 3, column 1: unknown field",
		"key: k\nserver: s\nsnapshot: localhost":            "line 3, column 1: snapshot is invalid",
		"key: k\nserver: s\nsnapshot: http://a:b@localhost": "line 3, column 1: snapshot is invalid",
		"key: k": "server or kernels is required",
		"":       "key is required",
	} {
		path := filepath.Join(t.TempDir(), "publish.yaml")
		check(t, os.WriteFile(path, []byte(text), 0o644))
		if _, err := ReadSettings(path); err == nil || !strings.Contains(err.Error(), path+": "+want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

// TestExampleShowsTheDefaults reads the shipped example, also with its commented settings enabled.
func TestExampleShowsTheDefaults(t *testing.T) {
	text, err := os.ReadFile("../../../packaging/publish/publish.yaml")
	check(t, err)
	t.Setenv("AFLOAT_DEBIAN_SNAPSHOT", "") // restores it after the test, which only reads settings
	check(t, os.Unsetenv("AFLOAT_DEBIAN_SNAPSHOT"))
	path := filepath.Join(t.TempDir(), "publish.yaml")
	read := func(text []byte) Settings {
		check(t, os.WriteFile(path, text, 0o644))
		s, err := ReadSettings(path)
		check(t, err)
		return s
	}
	plain, full := read(text), read(commented.ReplaceAll(text, []byte("$1")))
	if plain.Key != filepath.Join(filepath.Dir(path), "publisher") || len(full.Kernels) == 0 {
		t.Errorf("got %+v and %+v", plain, full)
	}
	full.Select, full.Kernels, full.Modules, full.Withdrawals, full.SignKey, full.SignCert = "", nil, nil, "", "", ""
	full.Packages, full.Adapted = "", ""
	if fingerprint(plain) != fingerprint(full) {
		t.Errorf("the defaults are %+v, and the example has %+v", plain, full)
	}
}

var commented = regexp.MustCompile(`(?m)^# ([a-z]\w*: )`)

func TestMinSeverityInAnyCase(t *testing.T) {
	path := filepath.Join(t.TempDir(), "publish.yaml")
	check(t, os.WriteFile(path, []byte("key: k\nserver: s\nminSeverity: Critical"), 0o644))
	if s, err := ReadSettings(path); err != nil || s.MinSeverity != "critical" {
		t.Errorf("got %q, %v", s.MinSeverity, err)
	}
}
