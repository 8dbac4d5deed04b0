package main

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// goTest returns the events of the real "go test" for a package with the given tests.
func goTest(t *testing.T, tests string) []byte {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "test", "-json", "-vet=off", "-count=1")
	cmd.Dir = t.TempDir()
	if err := errors.Join(
		os.WriteFile(filepath.Join(cmd.Dir, "go.mod"), []byte("module p\n"), 0o644),
		os.WriteFile(filepath.Join(cmd.Dir, "p_test.go"), []byte("package p\nimport \"testing\"\n"+tests), 0o644),
	); err != nil {
		t.Fatal(err)
	}
	events, _ := cmd.Output() // some cases fail on purpose
	return events
}

func TestResults(t *testing.T) {
	const pass = "func TestA(t *testing.T) { t.Log(\"quiet\") }\n"
	good := goTest(t, pass)
	for name, c := range map[string]struct {
		events []byte
		want   string
		ok     bool
	}{
		"pass":          {good, "1 passed, 0 failed", true},
		"failure":       {goTest(t, pass+`func TestB(t *testing.T) { t.Error("wrong sum") }`), "FAIL p.TestB\n     wrong sum\n", false},
		"panic":         {goTest(t, pass+`func TestB(t *testing.T) { go panic("boom"); select {} }`), "panic: boom", false},
		"compile error": {goTest(t, `func TestB(t *testing.T) { absent() }`), "undefined: absent", false},
		"cut off":       {good[:bytes.LastIndexByte(good[:len(good)-1], '\n')+1], "FAIL p", false},
		"go error":      {append(bytes.Clone(good), "go: no such package\n"...), "no such package", false},
		"nothing":       {nil, "0 passed", false},
	} {
		var out strings.Builder
		r := newReport(&out)
		if err := r.read(bytes.NewReader(c.events)); err != nil {
			t.Fatal(err)
		}
		if err := r.summarize(&out); (err == nil) != c.ok || !strings.Contains(out.String(), c.want) || strings.Contains(out.String(), "quiet") {
			t.Errorf("%s: error %v, want success %v and %q without the log of passed tests:\n%s", name, err, c.ok, c.want, &out)
		}
	}
}

func TestSkips(t *testing.T) {
	dir := t.TempDir()
	list, events := filepath.Join(dir, "list"), filepath.Join(dir, "events")
	if err := errors.Join(
		os.WriteFile(list, []byte("# comment\np.TestLong(/.*)?: make test-long\r\n"), 0o644),
		os.WriteFile(events, goTest(t, `
func TestLong(t *testing.T) {
	t.Run("listed", func(t *testing.T) { t.Log("first"); t.Skip("make test-long runs it") })
	t.Run("cause", func(t *testing.T) { t.Skip("no gcc") })
}
func TestLonger(t *testing.T) { t.Skip("make test-long runs it") }`), 0o644),
	); err != nil {
		t.Fatal(err)
	}
	const totals = "tests: 1 passed, 0 failed, 3 skipped\n"
	const listed = `UNEXPECTED SKIP p.TestLong/cause: no gcc
skip p.TestLong/listed: make test-long runs it
UNEXPECTED SKIP p.TestLonger: make test-long runs it
` + totals
	for _, c := range []struct {
		summary
		want string
		ok   bool
	}{
		{summary{allowFile: list}, listed, true},
		{summary{allowFile: list, strict: true}, listed, false},
		{summary{allowFile: list, strict: true, shortFile: events}, totals, true},
	} {
		var out strings.Builder
		if err := c.print(&out, []string{events}); (err == nil) != c.ok || !strings.HasSuffix(out.String(), c.want) {
			t.Errorf("%+v: error %v, want success %v:\n%s", c.summary, err, c.ok, &out)
		}
	}
	for _, bad := range []string{"\nTestA", "\nTest(: x", "\nTestA: ("} {
		if _, err := parseAllowList("list", bad); err == nil || !strings.HasPrefix(err.Error(), "list:2: ") {
			t.Errorf("%q: got %v, want an error in line 2", bad, err)
		}
	}
}

func TestCachedPackageIsMarked(t *testing.T) {
	const events = `{"Action":"output","Package":"p","Output":"ok  \tp\t(cached)\n"}
{"Action":"pass","Package":"p"}
{"Action":"pass","Package":"q","Elapsed":2}
`
	var out strings.Builder
	err := newReport(&out).read(strings.NewReader(events))
	if want := "ok   p (cached)\nok   q 2.0s\n"; err != nil || out.String() != want {
		t.Errorf("got %q, %v; want %q", &out, err, want)
	}
}
