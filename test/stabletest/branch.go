package stabletest

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
	"github.com/afloat-project/afloat/internal/model/cve"
)

// Branch is a git repository in which commits follow the kernel Before, as in upstream's stable branch.
// It holds only the files that its commits change.
type Branch struct {
	// Dir is the repository, and Fixed has the same files from Debian's newest source.
	Dir, Fixed string

	t       testing.TB
	old     string
	records []cve.Record
}

// NewBranch returns a branch at Before with the files of the commits and the further files.
func NewBranch(t testing.TB, commits []Commit, files ...string) *Branch {
	t.Helper()
	var cut []string
	for _, c := range commits {
		cut = slices.AppendSeq(cut, maps.Keys(c.Files))
	}
	slices.Sort(cut)
	cut = slices.Compact(cut)
	b := &Branch{Dir: t.TempDir(), t: t, old: kittest.Open(t, Before).Source()}
	if len(cut) > 0 {
		b.Fixed = FixedSources(t, cut...)
	}
	for _, path := range slices.Concat(cut, files) {
		text, err := os.ReadFile(filepath.Join(b.old, path))
		to := filepath.Join(b.Dir, path)
		if err := errors.Join(err, os.MkdirAll(filepath.Dir(to), 0o750), os.WriteFile(to, text, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	b.Git("init", "-q", "-b", "linux-6.1.y")
	b.Git("add", ".")
	b.Git("commit", "-qm", "Linux 6.1.170")
	b.Git("tag", "v6.1.170")
	return b
}

// Pick adds a real commit and returns its hash. It fails if the commit's lines have changed again in Fixed.
func (b *Branch) Pick(c Commit) (hash string, err error) {
	b.t.Helper()
	diff, err := c.Diff(b.old, b.Fixed)
	if err != nil {
		return "", fmt.Errorf("%s cannot be cut out of %s: %w", c.CVE, filepath.Base(b.Fixed), err)
	}
	return b.Commit(diff, fmt.Sprintf("%s\n\n[ Upstream commit %s ]\n", c.Title, c.Upstream)), nil
}

// Commit applies a diff, commits it and returns the hash.
func (b *Branch) Commit(diff []byte, message string) string {
	b.t.Helper()
	b.git(diff, "apply", "--unidiff-zero", "-C0", "-")
	b.Git("commit", "-qam", message)
	return b.Git("rev-parse", "HEAD")
}

// Announce makes a high-severity CVE record that names the commit as its fix in the version.
func (b *Branch) Announce(id, hash, version string) {
	b.t.Helper()
	b.records = append(b.records, cve.Record{
		ID:     cve.ID(id),
		Title:  b.Git("show", "-s", "--format=%s", hash),
		Files:  strings.Fields(b.Git("show", "--name-only", "--format=", hash)),
		Spans:  []cve.Span{cve.Span("5.10:" + version + ":" + hash)},
		Vector: "CVSS:3.1/AV:L/AC:L/PR:L/UI:N/S:U/C:H/I:H/A:H",
	})
}

// Records returns the announced records.
func (b *Branch) Records() []cve.Record { return slices.Clone(b.records) }

// Git runs git in the repository, and returns its output.
func (b *Branch) Git(args ...string) string {
	b.t.Helper()
	return b.git(nil, args...)
}

func (b *Branch) git(in []byte, args ...string) string {
	b.t.Helper()
	cmd := exec.CommandContext(b.t.Context(), "git", append([]string{"-C", b.Dir, "-c", "user.name=stable", "-c", "user.email=stable@example.org"}, args...)...)
	cmd.Stdin = bytes.NewReader(in)
	out, err := cmd.CombinedOutput()
	if err != nil {
		b.t.Fatalf("git %s: %v: %s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}
