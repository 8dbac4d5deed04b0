// Package stabletest builds a local stable branch of real CVE fixes for tests. It cuts the commits
// out of the difference between two of Debian's kernel sources.
package stabletest

import (
	_ "embed" // for commits.json
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
)

// Before is the kernel that lacks the commits of commits.json: 6.1.170-3.
const Before = "debian:6.1.0-47-amd64"

//go:embed commits.json
var listed []byte

// FixedSources is a folder with files of the newest source of that series: the archive keeps
// none in between for long.
func FixedSources(t testing.TB, files ...string) string {
	t.Helper()
	return kittest.SourceFiles(t, "linux-source-6.1", newest(t).Package, files)
}

// newest returns the newest cloud kernel of the series. That flavour has the smallest kit.
func newest(t testing.TB) (best kit.Offer) {
	t.Helper()
	offers, err := kit.Available(t.Context())
	if err != nil {
		t.Skipf("no archive to take fixed sources from: %v", err)
	}
	for _, o := range offers {
		cloud := strings.HasSuffix(o.Ref.Release, "-cloud-amd64")
		if o.Source && cloud && o.Ref.Series() == "6.1" && o.Package > best.Package { // all have three digits
			best = o
		}
	}
	return best
}

// Commit is one stable commit, each the fix of a CVE. Kernel code stays out of this repository:
// the list only says how to find the commit's hunks in the difference of two versions.
type Commit struct {
	CVE      string             `json:"cve"`
	Title    string             `json:"title"`
	Upstream string             `json:"upstream"`
	Files    map[string]Cutting `json:"files"`
}

// Cutting says which hunks of a file's difference are the commit's: those at these lines of the older
// version, counted from 0. The lines that they change are counted as a check.
type Cutting struct {
	Add    int   `json:"add"`
	Remove int   `json:"remove"`
	At     []int `json:"at"`
}

// Commits returns the listed commits of the given CVEs, or all of them.
func Commits(t testing.TB, cves ...string) (all []Commit) {
	t.Helper()
	if err := json.Unmarshal(listed, &all); err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(all, func(c Commit) bool { return len(cves) > 0 && !slices.Contains(cves, c.CVE) })
}

// Diff is the commit's part of what differs between two versions of a file, as a patch with context.
func (c Cutting) Diff(old, fixed, path string) ([]byte, error) {
	text, err := os.ReadFile(filepath.Join(old, path))
	if err != nil {
		return nil, err
	}
	lines := strings.Split(string(text), "\n")
	difference, _ := exec.Command("diff", "-U0", filepath.Join(old, path), filepath.Join(fixed, path)).Output() // they differ
	hunks, err := readHunks(string(difference))
	if err != nil {
		return nil, err
	}
	hunks = slices.DeleteFunc(hunks, func(h zeroHunk) bool { return !slices.Contains(c.At, h.at) })
	add, remove := 0, 0
	for _, h := range slices.Backward(hunks) {
		add, remove = add+len(h.fresh), remove+h.n
		lines = slices.Concat(lines[:h.at], h.fresh, lines[h.at+h.n:])
	}
	if add != c.Add || remove != c.Remove {
		return nil, fmt.Errorf("%d lines added and %d removed, the list says %d and %d", add, remove, c.Add, c.Remove)
	}
	return diffTo(old, path, strings.Join(lines, "\n"))
}

// FileDiff returns the whole difference of a file between two trees. It fails if there is none.
func FileDiff(old, fixed, path string) ([]byte, error) {
	text, err := os.ReadFile(filepath.Join(fixed, path))
	if err != nil {
		return nil, err
	}
	return diffTo(old, path, string(text))
}

// diffTo returns the patch that gives a file of the tree old the text.
func diffTo(old, path, text string) ([]byte, error) {
	cmd := exec.Command("diff", "-up", "--label", "a/"+path, "--label", "b/"+path, filepath.Join(old, path), "-")
	cmd.Stdin = strings.NewReader(text)
	out, err := cmd.Output()
	if e, ok := errors.AsType[*exec.ExitError](err); !ok || e.ExitCode() != 1 {
		return nil, fmt.Errorf("diff: %w", err)
	}
	return out, nil
}

// zeroHunk replaces n lines from an index on.
type zeroHunk struct {
	at, n int
	fresh []string
}

func readHunks(diff string) ([]zeroHunk, error) {
	var out []zeroHunk
	for line := range strings.Lines(diff) {
		line = strings.TrimSuffix(line, "\n")
		switch {
		case strings.HasPrefix(line, "@@ "):
			h := zeroHunk{n: 1}
			where, _, _ := strings.Cut(strings.TrimPrefix(line, "@@ -"), " ")
			if _, err := fmt.Sscanf(strings.Replace(where, ",", " ", 1)+" 1", "%d %d", &h.at, &h.n); err != nil {
				return nil, fmt.Errorf("%q: %w", line, err)
			}
			if h.n > 0 {
				h.at-- // an insertion comes after the line that diff names
			}
			out = append(out, h)
		case len(out) > 0 && strings.HasPrefix(line, "+"):
			out[len(out)-1].fresh = append(out[len(out)-1].fresh, line[1:])
		}
	}
	return out, nil
}

// Diff is that of the whole commit.
func (c Commit) Diff(old, fixed string) (all []byte, err error) {
	for path, cut := range c.Files {
		diff, err := cut.Diff(old, fixed, path)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		all = append(all, diff...)
	}
	return all, nil
}
