package publishcmd

import (
	"bytes"
	"crypto/ed25519"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/builder/advisory"
	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
)

// TestPublishBuildsVerifiedCommits runs the command with the real builder on a branch of one file.
func TestPublishBuildsVerifiedCommits(t *testing.T) {
	const kernel, file = "debian:6.1.0-47-amd64", "fs/proc/cmdline.c"
	k := kittest.Open(t, kernel)
	source, err := os.ReadFile(filepath.Join(k.Source(), file))
	check(t, err)
	t.Chdir(t.TempDir())
	check(t, os.MkdirAll("stable/fs/proc", 0o755))
	git := func(args ...string) string {
		out, err := advisory.Output(advisory.Git(t.Context(), "stable", append([]string{"-c", "user.name=ci", "-c", "user.email=ci@example.org"}, args...)...))
		check(t, err)
		return strings.TrimSpace(out)
	}
	commit := func(text []byte, message string) {
		check(t, os.WriteFile("stable/"+file, text, 0o644))
		git("add", ".")
		git("commit", "-m", message)
	}
	record := func(hash string) {
		var out bytes.Buffer
		d := cve.Data{Date: time.Now(), Records: []cve.Record{{ID: "CVE-2026-0001", Title: "proc: fix", Files: []string{file}, Spans: []cve.Span{cve.Span("0:6.1.171:" + hash)}}}}
		check(t, d.Write(&out))
		check(t, os.WriteFile("cves", out.Bytes(), 0o644))
	}
	key, _, err := bundle.EncodeKeys(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	check(t, err)
	check(t, os.WriteFile("key", key, 0o600))
	check(t, os.WriteFile("publish.yaml", []byte("{key: key, feed: feed, state: state, kernels: ['"+kernel+"'], cveData: cves, stable: stable, source: stable,"+
		" snapshot: off, keepPackages: false, bootTest: false, adapted: adapted}"), 0o644))

	check(t, os.Mkdir("adapted", 0o755))
	git("init")
	commit(source, "Linux 6.1.170")
	git("tag", "v6.1.170")
	record(strings.Repeat("a", 40))
	run(t, "no patch (fixed: 0, left to a reboot: 0, needing review: 0, waiting: 1)")
	commit(bytes.Replace(source, []byte("return 0;"), []byte("seq_putc(m, ' ');\n\treturn 0;"), 1), "proc: fix")
	run(t, "no patch (fixed: 0, left to a reboot: 0, needing review: 0, waiting: 1)") // no record has its hash
	record(git("rev-parse", "HEAD"))
	run(t, "(fixed: 1,")
	run(t, "Fixed:\n    CVE-2026-0001\n", "status")

	backport := strings.Replace(git("show", "--format="), "' '", "'.'", 1) + "\n \n"
	check(t, os.WriteFile("adapted/CVE-2026-0001.patch", []byte(backport), 0o644))
	run(t, "building cves-")
	run(t, "Fixed:\n    CVE-2026-0001 (backport CVE-2026-0001.patch)\n", "status")

	t.Setenv("GIT_COMMITTER_DATE", "2024-05-30T08:00:00Z")
	git("commit", "--allow-empty", "-m", "Linux 6.1.171")
	cmd := NewPublish()
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	cmd.SetArgs([]string{"--config", "publish.yaml"})
	if cmd.ExecuteContext(t.Context()) == nil {
		t.Error("a kernel whose branch has ended counts as current")
	}
}

func run(t *testing.T, want string, args ...string) {
	t.Helper()
	var out bytes.Buffer
	cmd := NewPublish()
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	cmd.SetArgs(append(args, "--config", "publish.yaml"))
	if err := cmd.ExecuteContext(t.Context()); err != nil || !strings.Contains(out.String(), want) {
		t.Fatalf("got error %v, want %q in:\n%s", err, want, &out)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
