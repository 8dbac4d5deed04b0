package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
)

// before is the kernel that lacks the commits of testdata/commits.json: 6.1.170-3.
const before = "debian:6.1.0-47-amd64"

// fixedSources is a folder with files of the newest source of that series: the archive keeps
// none in between for long.
func (w *world) fixedSources(files ...string) string {
	w.Helper()
	offers, err := kit.Available(w.Context())
	if err != nil {
		w.Skipf("no archive to take fixed sources from: %v", err)
	}
	newest := ""
	for _, o := range offers {
		if o.Source && o.Ref.Series() == "6.1" {
			newest = max(newest, o.Package) // all have three digits
		}
	}
	return kittest.SourceFiles(w, "linux-source-6.1", newest, files)
}

// stableCommit is one stable commit, each the fix of a CVE. Kernel code stays out of this repository:
// the list only says how to find the commit's hunks in the difference of two versions.
type stableCommit struct {
	CVE      string             `json:"cve"`
	Title    string             `json:"title"`
	Upstream string             `json:"upstream"`
	Files    map[string]cutting `json:"files"`
}

// cutting says which hunks of a file's difference are the commit's: those at these lines of the older
// version, counted from 0. The lines that they change are counted as a check.
type cutting struct {
	Add    int   `json:"add"`
	Remove int   `json:"remove"`
	At     []int `json:"at"`
}

// stableCommits reads the list.
func stableCommits() ([]stableCommit, error) {
	text, err := os.ReadFile("testdata/commits.json")
	if err != nil {
		return nil, err
	}
	var all []stableCommit
	return all, json.Unmarshal(text, &all)
}

// stableBranch makes a git repository in which the commits follow the older version, as they do in
// upstream's stable branch, and returns it with the folder of the fixed sources, and the commits
// that it has: one whose lines were changed again since cannot be cut out any more.
func (w *world) stableBranch(k *kit.Kit, commits []stableCommit) (repo, signed string, cut []stableCommit) {
	w.Helper()
	var files []string
	for _, c := range commits {
		for path := range c.Files {
			files = append(files, path)
		}
	}
	slices.Sort(files)
	files = slices.Compact(files)
	signed = w.fixedSources(files...)
	repo = w.file("stable")
	for _, path := range files {
		text, err := os.ReadFile(filepath.Join(k.Source(), path))
		if err := errors.Join(err, os.MkdirAll(filepath.Dir(filepath.Join(repo, path)), 0o755), os.WriteFile(filepath.Join(repo, path), text, 0o644)); err != nil {
			w.Fatal(err)
		}
	}
	w.git(repo, nil, "init", "-q")
	w.git(repo, nil, "add", ".")
	w.git(repo, nil, "commit", "-qm", "Linux 6.1.170")
	w.git(repo, nil, "tag", "v6.1.170")
	for i, c := range commits {
		if i == len(commits)/2 {
			w.git(repo, nil, "branch", "half")
		}
		diff, err := c.diff(k.Source(), signed)
		if err != nil {
			fmt.Printf("%s cannot be cut out of %s: %v\n", c.CVE, filepath.Base(signed), err)
			continue
		}
		w.git(repo, diff, "apply", "--unidiff-zero", "-C0", "-")
		w.git(repo, nil, "commit", "-qam", fmt.Sprintf("%s\n\n[ Upstream commit %s ]\n", c.Title, c.Upstream))
		cut = append(cut, c)
	}
	return repo, signed, cut
}

func (w *world) git(dir string, in []byte, args ...string) {
	w.Helper()
	cmd := exec.CommandContext(w.Context(), "git", append([]string{"-C", dir, "-c", "user.name=stable", "-c", "user.email=stable@example.org"}, args...)...)
	cmd.Stdin = bytes.NewReader(in)
	if out, err := cmd.CombinedOutput(); err != nil {
		w.Fatalf("git %s: %v: %s", args, err, out)
	}
}

// diff is the commit's part of what differs between two versions of a file, as a patch with context.
func (c cutting) diff(old, fixed, path string) ([]byte, error) {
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
	cmd := exec.Command("diff", "-up", "--label", "a/"+path, "--label", "b/"+path, filepath.Join(old, path), "-")
	cmd.Stdin = strings.NewReader(strings.Join(lines, "\n"))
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

// diff is that of the whole commit.
func (c stableCommit) diff(old, fixed string) (all []byte, err error) {
	for path, cut := range c.Files {
		diff, err := cut.diff(old, fixed, path)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		all = append(all, diff...)
	}
	return all, nil
}
