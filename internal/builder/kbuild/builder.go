package kbuild

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/builder/kit"
)

// Builder compiles objects of one kit.
type Builder struct {
	Kit *kit.Kit
	// Parallel compilations; 0 means one per CPU.
	Parallel int
	// NoCache compiles even what the cache holds, and does not add to it.
	NoCache bool
	// MaxAffected takes the place of the constant of that name; 0 means that.
	MaxAffected int
}

// Pair is one object before and after the patch, as paths of files that the caller may read.
type Pair struct {
	Unit     Unit
	Original string
	Patched  string
}

// CompileError is what the compiler, or objtool, said about a source file.
type CompileError struct {
	Source string
	// Patched says that the patched source did not compile, which is its
	// author's to mend; else the kit could not make the original.
	Patched bool
	// Diffs are the names of those that it may be about, where a patch has several.
	Diffs  []string
	Output string
	Err    error
}

func (e *CompileError) Error() string {
	what := "original"
	if e.Patched {
		what = "patched"
	}
	by := ""
	if len(e.Diffs) > 0 {
		by = " (changed by " + strings.Join(e.Diffs, ", ") + ")"
	}
	return fmt.Sprintf("compile %s %s%s: %v\n%s", what, e.Source, by, e.Err, strings.TrimRight(e.Output, "\n"))
}

// First is the first line in which the compiler says what is wrong.
func (e *CompileError) First() string {
	for line := range strings.Lines(e.Output) {
		if strings.Contains(line, "error:") {
			return strings.TrimSpace(line)
		}
	}
	return strings.TrimSpace(e.Output)
}

func (e *CompileError) Unwrap() error { return e.Err }

// extraFlags put every function and variable in a section of its own, which
// is what makes two objects comparable piece by piece.
func extraFlags() []string { return []string{"-ffunction-sections", "-fdata-sections"} }

// Compile makes both objects of every unit: the originals from the kit's tree,
// the patched ones with files (path in the tree to patched content) in their
// place, and afloat-patch.h within reach. Where headers are among these, Reach must
// have looked at them first in the same work folder. Temporary files go to work, which must exist; the results are in it or
// in the kit's cache. Errors are a *CompileError where a compiler said no.
func (b *Builder) Compile(ctx context.Context, work string, units []Unit, files map[string][]byte) ([]Pair, error) {
	t, err := b.plant(work, files, units, crooked(units))
	if err != nil {
		return nil, err
	}
	pairs := make([]Pair, len(units))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(b.Jobs())
	for i, u := range units {
		pairs[i].Unit = u
		group.Go(func() (err error) {
			pairs[i].Original, err = b.object(ctx, job{unit: u, out: filepath.Join(work, "original", u.Target()), extra: extraFlags()})
			return err
		})
		group.Go(func() (err error) {
			pairs[i].Patched, err = b.patched(ctx, t, job{unit: u, out: filepath.Join(work, "patched", u.Target()), extra: extraFlags()})
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	if b.NoCache {
		return pairs, nil
	}
	_, err = Evict(b.Kit, MaxCached, time.Now())
	return pairs, err
}

// crooked lists the folders that the units' commands reach by going up.
func crooked(units []Unit) []string {
	var folders []string
	for _, u := range units {
		for _, f := range append(searched(u), path.Dir(u.Source)) {
			if path.Clean(f) != strings.TrimPrefix(f, "./") {
				folders = append(folders, f)
			}
		}
	}
	return folders
}

// Jobs is how many compilations run at once.
func (b *Builder) Jobs() int {
	if b.Parallel > 0 {
		return b.Parallel
	}
	return runtime.NumCPU()
}

// Plain compiles the original object exactly as the kernel's own build does.
func (b *Builder) Plain(ctx context.Context, work string, u Unit) (string, error) {
	return b.object(ctx, job{unit: u, out: filepath.Join(work, "plain", u.Target())})
}

// job is one compilation.
type job struct {
	unit  Unit
	tree  string   // patched tree that the compiler runs in; "" for the original
	out   string   // folder that the object goes to
	extra []string // flags on top of the kernel's own
}

// object returns the path of one original object, from the cache if it is there.
func (b *Builder) object(ctx context.Context, j job) (string, error) {
	cached := filepath.Join(objectFolder(b.Kit), b.key(j)+".o")
	if !b.NoCache && lookUp(cached, time.Now()) {
		return cached, nil
	}
	out, err := b.make(ctx, j)
	if err != nil || b.NoCache {
		return out, err
	}
	return out, keep(out, cached)
}

// make compiles an object and lets objtool work on it.
func (b *Builder) make(ctx context.Context, j job) (string, error) {
	u, out := j.unit, filepath.Join(j.out, j.unit.Object)
	if err := os.MkdirAll(filepath.Dir(out), 0o755); err != nil {
		return "", fmt.Errorf("compile %s: %w", u.Source, err)
	}
	argv := slices.Concat(u.Command(), j.extra, []string{"-c", "-o", out, u.Source})
	if err := b.withGenerated(ctx, u, j.tree, func() error { return b.run(ctx, j, argv) }); err != nil {
		return "", err
	}
	if u.Objtool == nil {
		return out, nil
	}
	// objtool is not told which tree it works for: it reads and writes the object alone.
	tool := j
	tool.tree = ""
	err := b.run(ctx, tool, slices.Concat(u.Objtool, []string{out}))
	if e, ok := errors.AsType[*CompileError](err); ok {
		e.Patched = j.tree != ""
	}
	return out, err
}

// keep copies an object into the cache, whole or not at all.
func keep(object, cached string) error {
	data, err := os.ReadFile(object)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(cached), 0o755)
	}
	if err == nil {
		err = durable.Write(cached, data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("cache object: %w", err)
	}
	return nil
}

// key names an object by all that decides its content but for the patched files: the
// kernel and its tree, the compiler, and the commands.
func (b *Builder) key(j job) string {
	h := sha256.New()
	for _, part := range slices.Concat([]string{"1", b.Kit.ID.BuildID, b.Kit.ID.Version, b.Kit.CompilerText, j.unit.Source},
		j.unit.Command(), j.extra, j.unit.Objtool) {
		io.WriteString(h, part)
		h.Write([]byte{0})
	}
	return hex.EncodeToString(h.Sum(nil))
}

// run runs a command in the job's tree.
func (b *Builder) run(ctx context.Context, j job, argv []string) error {
	cmd := kit.Command(cmp.Or(j.tree, b.Kit.Source()), argv[0], argv[1:]...)
	cmd.Combined = true
	out, err := cmd.Run(ctx)
	if err == nil {
		return nil
	}
	if _, ok := errors.AsType[*exec.ExitError](err); !ok {
		return fmt.Errorf("compile %s: %w", j.unit.Source, err)
	}
	return compileError(j.unit.Source, j.tree != "", out.Stdout, err)
}
