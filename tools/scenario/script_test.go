package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const weekly = `apply {name: weekly, target: {packages: security}, schedule: "Tue 09:00", unavailable: 1}` + "\n"

func playText(t *testing.T, script string) (string, error) {
	t.Helper()
	var out strings.Builder
	_, err := play(t.Context(), strings.NewReader(script), &out)
	return out.String(), err
}

// TestScenarios plays each script in testdata.
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d scripts: %v", len(files), err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			t.Parallel()
			script, err := os.ReadFile(file)
			if err != nil || !strings.Contains(string(script), "\nexpect ") {
				t.Fatalf("the script must be readable and expect something: %v", err)
			}
			if out, err := playText(t, string(script)); err != nil {
				t.Errorf("%v\n\n%s", err, out)
			}
		})
	}
}

func TestOutput(t *testing.T) {
	out, err := playText(t, `# a comment
join web 2 env=prod
join new 1

put web-1 openssl 1.1
wait 12d
versions openssl
$ test -S "$AFLOAT_SOCKET" -a -d "$STATE" && echo "$AFLOAT_NOW"; exit 3
off new-*
versions openssl
`)
	const want = `--- Sat Nov 15 08:02 openssl map[new:1.0:1 web:1.0:1 web:1.1:1]
--- Sat Nov 15 08:02 $ test -S "$AFLOAT_SOCKET" -a -d "$STATE" && echo "$AFLOAT_NOW"; exit 3
2025-11-15T08:02:00Z
[ exit status 3 ]
--- Sat Nov 15 08:02 openssl map[web:1.0:1 web:1.1:1]
`
	if err != nil || out != want {
		t.Errorf("error %v, output:\n%s", err, out)
	}
}

func TestBadLinesAreErrors(t *testing.T) {
	w, err := newWorld(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := w.close(); err != nil {
			t.Error(err)
		}
	}()
	r := newRunner(w, &strings.Builder{})
	if err := r.play(t.Context(), strings.NewReader("join web 1")); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"dance", "wait", "wait 1d 2d", "wait soon", "wait -1h", "wait 3650d", "until noon", "until 2999-01-01T00:00", "join web x", "join web 0",
		"join web 99999", "join web 1 prod", "join-ephemeral web 1 0s", "join-ephemeral web 1 1s", "publish a/b 1", "publish a 1 [", "bad a [", "bad a 1 * x", "flag web-1 slow",
		"outage web-1 x", "service-stops db-* 1m", "repair db-*", "local-block web-1 a 1 x", "local-block web-1 a /", "flag web-1 stale on", "flag web-1 holds-", "flag db-* stale", "lag web-1 x", "put web-1 a /", "off [", "restart x", "check", "track", "compare", "follow", "explain 0", "cve 1", "cve CVE-2099-1001 bad", "live-patch a", "outdate web-1 x",
		"feed-cve CVE-2099-1001", "module-cve a/b CVE-2099-1001", "feed-fix CVE-2099-1001", "loads web-1 rds on", "unshield db-*", "new-kernel x", "new-kernel 6.1.1", "vendor acme 1", "vendor kpatch 1 [", "crashes disk 1", "crashes kernel 1 * 0s", "crash db-*", "hosts x", "lone a 0", "lone a/b 1", "lone a 1 at=x", "lone a 1 watch=x", "lone a 1 x", "runs web-1", "expect hosts x", "$", "expect", "expect rain",
		"expect exit x", "expect output (", "expect rollout r1", strings.Repeat("x", maxLine+1)} {
		if err := r.play(t.Context(), strings.NewReader("# first\n"+text+"\n")); err == nil || !strings.HasPrefix(err.Error(), "line 2: ") {
			t.Errorf("%.40s: got %v, want an error for line 2", text, err)
		}
	}
	if len(r.unmet) > 0 {
		t.Errorf("bad lines counted as expectations: %v", r.unmet)
	}
}

func TestUnmetExpectationsFail(t *testing.T) {
	script := "join web 2\n" + weekly + "publish openssl 1.1\nwait 2d\n$ echo hello; exit 4\n"
	var want []string
	for _, pair := range [][2]string{
		{"versions openssl web:1.1:2", "versions openssl web:1.1:1"},
		{"hosts drains web:1:2", "hosts reboots web:1:2"},
		{"exit 4", "exit 0"},
		{"output ^hello$", "output bye"},
		{"no-output bye", "no-output hello"},
		{"status ok", "status host-offline"},
		{"rollout r1 complete", "rollout r1 reverted"},
		{"rollout r1 complete", "rollout r9 complete"},
		{"policy weekly idle", "policy weekly idle run-missed"},
	} {
		script += "expect " + pair[0] + "\nexpect " + pair[1] + "\n"
		want = append(want, fmt.Sprintf("line %d: ", strings.Count(script, "\n")))
	}
	_, err := playText(t, script)
	got := strings.Split(fmt.Sprint(err), "\n")
	if len(got) != len(want) {
		t.Fatalf("want failures of %q, got:\n%v", want, err)
	}
	for i := range got {
		if !strings.HasPrefix(got[i], want[i]) {
			t.Errorf("got %q, want a failure of %q", got[i], want[i])
		}
	}
}
