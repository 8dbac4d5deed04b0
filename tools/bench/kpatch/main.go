// Command kpatch builds the same patches with kpatch-build and with afloat, by turns. It prints
// their times as "bench NAME VALUE UNIT", and the patches on which they disagree.
// Run it at the top of the repository, through make bench-kpatch.
//
// A cold build starts from the source and the finished kernel: afloat prepares a kit, and kpatch-build
// compiles the kernel. A warm one keeps the kit or the compiled tree, but not afloat's object cache.
// Debian's kpatch-build passes create-diff-object --klp-arch, which makes it crash on mm-mmap.patch.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
)

// patches are those of tools/bench/testdata that need neither networking nor a block device.
var patches = []string{"kernel-fork", "fs-proc-version", "fs-namei", "fs-open", "mm-mmap"}

func main() {
	dir := flag.String("dir", "", "directory that tools/bench/kpatch/prepare has filled (required)")
	cold := flag.Int("cold", 1, "number of patches to build cold; 0 continues from an earlier run")
	flag.Parse()
	if err := run(*dir, *cold); err != nil {
		fmt.Fprintln(os.Stderr, "bench-kpatch:", err)
		os.Exit(1)
	}
}

func run(dir string, cold int) error {
	if dir == "" {
		return errors.New("-dir is required")
	}
	if cold < 0 || cold > len(patches) {
		return fmt.Errorf("cannot build %d patches cold: the range is 0 to %d", cold, len(patches))
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	return compare(os.Stdout, [2]builder{afloat{dir}, kpatch{dir}}, cold)
}

// builder is one side of the comparison.
type builder interface {
	// reset removes all that earlier builds left. It is not timed.
	reset() error
	// build builds a patch file. Cold is set for the first build after reset.
	build(patch string, cold bool) (result, error)
}

// compare takes afloat first, then kpatch.
func compare(out io.Writer, builders [2]builder, cold int) error {
	if cold > 0 {
		if err := measure(out, builders, patches[:cold], true); err != nil {
			return err
		}
	}
	// No patch is built twice in a row, which would spare kpatch-build a file.
	return measure(out, builders, slices.Concat(patches[cold:], patches[:cold]), false)
}

// measure builds each patch on both sides, and alternates the side that starts.
func measure(out io.Writer, builders [2]builder, names []string, cold bool) error {
	phase := "warm"
	if cold {
		phase = "cold"
	}
	var pairs []pair
	for i, name := range names {
		var results [2]result
		for _, side := range []int{i % 2, 1 - i%2} {
			var err error
			if cold {
				err = builders[side].reset()
			}
			if err == nil {
				results[side], err = builders[side].build(filepath.Join("tools/bench/testdata", name+".patch"), cold)
			}
			if err != nil {
				return fmt.Errorf("build %s %s: %w", name, phase, err)
			}
		}
		p := pair{afloat: results[0], kpatch: results[1]}
		fmt.Fprintf(out, "%s %s: %s\n", phase, name, p)
		pairs = append(pairs, p)
	}
	return report(out, phase, pairs)
}
