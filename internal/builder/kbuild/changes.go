package kbuild

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/builder/kit"
)

// changes says whether the patch changes a unit. The cache has the answer where the patched
// files that the unit is made from are the same as when that was asked before.
func (b *Builder) changes(ctx context.Context, u Unit, t *patchedTree, work string) (bool, error) {
	base := b.patchedKey(t, job{unit: u, extra: []string{"changes"}})
	if cached, ok := b.recall(t, base, answerKind); ok {
		answer, err := os.ReadFile(cached)
		return string(answer) == yes, err
	}
	dir, err := os.MkdirTemp(work, "changes-")
	if err != nil {
		return false, fmt.Errorf("compare %s: %w", u.Source, err)
	}
	defer os.RemoveAll(dir)
	rule, answer := filepath.Join(dir, "rule"), filepath.Join(dir, "answer")
	differs, err := b.textDiffers(ctx, u, t, rule)
	if err == nil && differs && u.Fixed() != "" && !strings.HasSuffix(u.Source, ".lds.S") {
		differs, err = b.codeDiffers(ctx, u, t, dir)
	}
	if err != nil || b.NoCache || differs && u.Fixed() != "" { // that ends the build; it may be only that something was missing
		return differs, err
	}
	text := no
	if differs {
		text = yes
	}
	if err := os.WriteFile(answer, []byte(text), 0o644); err != nil {
		return false, fmt.Errorf("compare %s: %w", u.Source, err)
	}
	return differs, b.remember(t, base, rule, answer, answerKind)
}

// What the cache holds of an answer, and how its files end.
const (
	yes, no    = "yes", "no"
	answerKind = ".answer"
)

// textDiffers compares a source's preprocessed text in both trees, without the marks that
// tell lines, so that lines which only move do not count. rule is for the list of what the
// patched one is made from.
func (b *Builder) textDiffers(ctx context.Context, u Unit, t *patchedTree, rule string) (bool, error) {
	was, err := b.preprocess(ctx, u, "")
	if e, ok := errors.AsType[*CompileError](err); ok {
		return false, &RefusedError{Source: u.Source,
			Why: "cannot determine whether a changed header affects this file, because the original source fails to preprocess: " + e.First()}
	}
	if err != nil {
		return false, err
	}
	is, err := b.preprocess(ctx, u, t.dir, "-Wp,-MD,"+rule)
	return was != is, err
}

// codeDiffers assembles what no live patch can replace, or compiles it: a macro more that
// nothing uses is no difference. Debug information is left out, for it holds that too.
func (b *Builder) codeDiffers(ctx context.Context, u Unit, t *patchedTree, dir string) (bool, error) {
	u.Objtool = nil
	var objects [2][]byte
	for i, tree := range []string{"", t.dir} {
		out, err := b.make(ctx, job{unit: u, tree: tree, out: filepath.Join(dir, strconv.Itoa(i)), extra: []string{"-g0"}})
		if _, ok := errors.AsType[*CompileError](err); ok {
			return true, nil // it may lack what the kernel's build puts into it
		}
		if err != nil {
			return false, err
		}
		if objects[i], err = os.ReadFile(out); err != nil {
			return false, fmt.Errorf("compare %s: %w", u.Object, err)
		}
	}
	return !bytes.Equal(objects[0], objects[1]), nil
}

// preprocess returns a digest of a unit's source after the preprocessor, in a patched
// tree or, for "", in the kit's own.
func (b *Builder) preprocess(ctx context.Context, u Unit, tree string, extra ...string) (digest string, err error) {
	err = b.withGenerated(ctx, u, tree, func() error {
		digest, err = b.preprocessOnce(ctx, u, tree, extra)
		return err
	})
	return digest, err
}

func (b *Builder) preprocessOnce(ctx context.Context, u Unit, tree string, extra []string) (string, error) {
	argv := slices.Concat(u.Command(), extra, []string{"-fmacro-prefix-map=" + patchedPrefix + "=", "-E", "-P", "-o", "-", u.Source})
	cmd := kit.Command(cmp.Or(tree, b.Kit.Source()), argv[0], argv[1:]...)
	sum := sha256.New()
	cmd.Stdout = &withoutGaps{to: sum}
	out, err := cmd.Run(ctx)
	if _, ok := errors.AsType[*exec.ExitError](err); ok {
		return "", compileError(u.Source, tree != "", out.Stderr, err)
	}
	if err != nil {
		return "", fmt.Errorf("preprocess %s: %w", u.Source, err)
	}
	return string(sum.Sum(nil)), nil
}

// withoutGaps drops empty lines, which the preprocessor leaves where comments were.
type withoutGaps struct {
	to   io.Writer
	last byte
}

func (w *withoutGaps) Write(p []byte) (int, error) {
	kept := make([]byte, 0, len(p))
	for _, c := range p {
		if c != '\n' || w.last != '\n' {
			kept = append(kept, c)
		}
		w.last = c
	}
	_, err := w.to.Write(kept)
	return len(p), err
}
