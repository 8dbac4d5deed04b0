package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/builder/kbuild"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// manyFiles are changed at once, with two functions in each.
const manyFiles = 100

// many measures one live patch of many diffs: how long it takes to build with nothing in
// the object cache, and to load in a guest until every task has changed over.
func (b *bench) many(ctx context.Context) error {
	index, err := kbuild.LoadIndex(ctx, b.Kit, func(s string) { b.say("%s", s) })
	if err != nil {
		return err
	}
	s, err := b.writeMany(index)
	if err != nil {
		return err
	}
	b.say("building a live patch of %d diffs", len(s.files))
	if err := b.build(ctx, s); err != nil {
		return err
	}
	b.emit("build_100_files_s", s.whole[0], "s")
	return b.loadMany(ctx)
}

// loadMany loads what was built in a guest.
func (b *bench) loadMany(ctx context.Context) error {
	file, err := os.ReadFile(b.file("bench.afloat"))
	if err != nil {
		return err
	}
	sealed, err := bundle.Decode(file)
	if err != nil {
		return err
	}
	n := len(sealed.Manifest.Functions)
	if n < 2*manyFiles {
		return fmt.Errorf("the live patch replaces %d functions, expected at least %d", n, 2*manyFiles)
	}
	b.say("the live patch replaces %d functions, including callers that inline the changed ones", n)
	return b.withGuest(ctx, nil, func(_ *lab.Lab, h *lab.Host) error {
		if err := h.StopAgent(ctx); err != nil {
			return err
		}
		took, err := b.applies(ctx, h, sealed, 3)
		if err != nil {
			return err
		}
		b.emit("load_200_functions_ms", median(took.Bare), "ms")
		return nil
	})
}

// writeMany puts the diffs where afloat build can read them.
func (b *bench) writeMany(index *kbuild.Index) (*subject, error) {
	s := &subject{}
	for _, source := range index.Sources() {
		units, err := index.Units(source)
		if err != nil {
			return nil, err
		}
		if len(s.files) == manyFiles || !ordinary(source, units) {
			continue
		}
		text, err := os.ReadFile(filepath.Join(b.Kit.Source(), source))
		if errors.Is(err, fs.ErrNotExist) {
			continue // generated
		}
		if err != nil {
			return nil, err
		}
		diff := withNops(source, string(text))
		if diff == "" {
			continue
		}
		file := b.file(strings.ReplaceAll(source, "/", "-") + ".patch")
		s.files = append(s.files, file)
		if err := os.WriteFile(file, []byte(diff), 0o644); err != nil {
			return nil, err
		}
	}
	if len(s.files) < manyFiles {
		return nil, fmt.Errorf("only %d files have two functions to change, expected %d", len(s.files), manyFiles)
	}
	return s, nil
}

// ordinary says that a source has functions of the kernel itself that can be replaced, and
// that no thread lives in.
func ordinary(source string, units []kbuild.Unit) bool {
	// The functions end up in others that cannot be replaced: boot code, or one without a hook.
	inlined := []string{"fs/buffer.c", "fs/proc/proc_sysctl.c", "mm/memcontrol.c"}
	folders := []string{"fs/", "net/core/", "net/ipv4/", "mm/"}
	return !slices.Contains(inlined, source) && len(units) == 1 && units[0].Module == "" && units[0].Traceable() &&
		slices.ContainsFunc(folders, func(f string) bool { return strings.HasPrefix(source, f) })
}

var exports = regexp.MustCompile(`(?m)^EXPORT_SYMBOL(?:_GPL)?\((\w+)\);`)

// withNops is a diff by which the first two exported functions of a file begin with an
// instruction that does nothing; "" if there are no two.
func withNops(source, text string) string {
	var at []int // the lines of their opening braces, from 0
	for _, name := range exports.FindAllStringSubmatch(text, -1) {
		head := regexp.MustCompile(`(?m)^[a-z][^;{}()=]*\b` + name[1] + `\([^;{}]*\)\n\{\n`).FindStringIndex(text)
		if head == nil || strings.Contains(text[head[0]:head[1]], "__init") {
			continue
		}
		at = append(at, strings.Count(text[:head[1]], "\n")-1)
	}
	slices.Sort(at)
	at = slices.Compact(at)
	if len(at) < 2 || at[1]-at[0] < 2*context3 {
		return ""
	}
	lines := strings.SplitAfter(text, "\n")
	var out strings.Builder
	fmt.Fprintf(&out, "--- a/%[1]s\n+++ b/%[1]s\n", source)
	for i, brace := range at[:2] {
		from, to := max(0, brace+1-context3), min(len(lines), brace+1+context3)
		fmt.Fprintf(&out, "@@ -%d,%d +%d,%d @@\n", from+1, to-from, from+1+i, to-from+1)
		for n := from; n < to; n++ {
			out.WriteString(" " + lines[n])
			if n == brace {
				out.WriteString("+\tasm volatile(\"nop\");\n")
			}
		}
	}
	return out.String()
}

// context3 is how many lines a hunk shows on each side of its change.
const context3 = 3
