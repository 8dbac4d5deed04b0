package logs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func add(t testing.TB, path, text string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	must(t, err)
	_, err = f.WriteString(text)
	must(t, errors.Join(err, f.Close()))
}

func newLines(t *testing.T, p *Position, path string) (lines []string) {
	t.Helper()
	must(t, p.readNew(path, lookBudget, func(line []byte) { lines = append(lines, string(line)) }))
	return lines
}

func TestFollowsRotation(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.log")
	var p Position
	step := func(name, want string, change func()) {
		t.Helper()
		if change(); strings.Join(newLines(t, &p, path), " ") != want {
			t.Fatalf("%s: the new lines are not %q", name, want)
		}
	}
	add(t, path, "old\n")
	p.moveToEnd(path)
	step("half a line", "a", func() { add(t, path, "a\nb") })
	step("its rest", "bc", func() { add(t, path, "c\n") })
	step("nothing", "", func() {})
	step("renamed", "d", func() { add(t, path, "d\n"); must(t, os.Rename(path, path+".1")) })
	step("not reopened yet", "e", func() { add(t, path, ""); add(t, path+".1", "e\n") })
	step("reopened", "f g", func() { add(t, path+".1", "f\n"); add(t, path, "g\n") })
	step("copied, truncated, and longer than before", "h iiiiiiii", func() {
		add(t, path+"-20270104", "g\nh\n")
		must(t, os.WriteFile(path, []byte("iiiiiiii\n"), 0o600))
	})
	step("compressed at once", "j", func() { must(t, os.Rename(path, path+".1.gz")); add(t, path, "j\n") })
	step("an endless line", "", func() { add(t, path, strings.Repeat("x", 3*window)) })
	step("its end", "k", func() { add(t, path, "xx\nk\n") })
}

func TestBaselineHasTheRotatedFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.log")
	add(t, path+".2", "a\n")
	must(t, os.Chtimes(path+".2", time.Time{}, time.Now().Add(-time.Hour)))
	add(t, path+".1", "b\n")
	add(t, path, "c\n")
	var lines []string
	_, err := new(Position).readTail(path, lookBudget, func(line []byte) { lines = append(lines, string(line)) })
	if must(t, err); !slices.Equal(lines, []string{"b", "c"}) {
		t.Errorf("lines: %q", lines)
	}
}

func TestSamplesWholeLines(t *testing.T) {
	for _, n := range []int{1, window / 8, window/8 + 1, lookBudget / 8, lookBudget/8 + 1, lookBudget} {
		path := filepath.Join(t.TempDir(), "log")
		var text []byte
		for i := range n {
			text = fmt.Appendf(text, "%07d\n", i)
		}
		add(t, path, string(text))
		var p Position
		lines := newLines(t, &p, path)
		broken := slices.ContainsFunc(lines, func(line string) bool { return len(line) != 7 })
		if broken || !slices.IsSorted(lines) || len(slices.Compact(slices.Clone(lines))) != len(lines) {
			t.Errorf("%d lines: some are cut or repeated", n)
		}
		hasEnds := lines[0] == "0000000" && lines[len(lines)-1] == fmt.Sprintf("%07d", n-1) && p.Offset == int64(len(text))
		if !hasEnds || len(lines) > (lookBudget+window)/8 || len(text) <= lookBudget && len(lines) != n {
			t.Errorf("%d lines: read %d, from %s to %s", n, len(lines), lines[0], lines[len(lines)-1])
		}
	}
}

func TestOpensOnlyPlainFiles(t *testing.T) {
	dir, secret := t.TempDir(), filepath.Join(t.TempDir(), "secret")
	add(t, secret, "error: secret\n")
	must(t, syscall.Mkfifo(dir+"/fifo", 0o600))
	if _, err := open(dir + "/fifo"); !errors.Is(err, errNotRegular) {
		t.Errorf("a FIFO: %v", err)
	}
	must(t, errors.Join(os.Symlink(secret, dir+"/link"), os.Link(secret, dir+"/hard"), os.Symlink(secret, dir+"/log.1")))
	if f, err := open(dir + "/link"); err != nil || f.Close() != nil {
		t.Errorf("a link that only its owner controls: %v", err)
	}
	must(t, os.Chmod(dir, 0o777))
	names := []string{"link"}
	if os.Geteuid() == 0 { // a directory's owner may link their own files
		names = append(names, "hard")
	}
	for _, name := range names {
		if _, err := open(dir + "/" + name); !errors.Is(err, safefile.ErrForeign) {
			t.Errorf("%s, in a directory that others can write to: %v", name, err)
		}
	}
	add(t, dir+"/log", "")
	_, err := new(Position).readTail(dir+"/log", lookBudget, func(line []byte) { t.Errorf("read %q through a rotated name", line) })
	must(t, err)
}
