package kbuild

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/builder/kit"
)

// RustConstant is one of a C header that Rust code of the kernel was built with, and that a
// patch gives another value.
type RustConstant struct {
	Name   string
	Source string // a file of Rust that uses it
}

// What Rust code knows of C comes from these headers, and from helpers.
var rustHeaders = []string{"rust/bindings/bindings_helper.h", "rust/uapi/uapi_helper.h"}

// RustConstants finds constants that the patched headers change under Rust code, of which no
// live patch comes. It takes the patched tree in work, if Reach has planted it there.
func (b *Builder) RustConstants(ctx context.Context, x *Index, work string, files map[string][]byte) ([]RustConstant, error) {
	var units []Unit
	for _, source := range helperSources {
		units = append(units, x.units[source]...)
	}
	isHeader := func(file string) bool { return path.Ext(file) == ".h" }
	if len(units) == 0 || !slices.ContainsFunc(sortedKeys(files), isHeader) {
		return nil, nil
	}
	users, err := b.rustNames()
	if err != nil {
		return nil, fmt.Errorf("read Rust sources: %w", err)
	}
	t, err := b.plant(work, files, nil, append(searched(units[0]), "rust/bindings", "rust/uapi"))
	if err != nil {
		return nil, err
	}
	var was, is map[string]string
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		was, err = rustValues(ctx, units[0], b.Kit.Source(), sortedKeys(users))
		return err
	})
	group.Go(func() (err error) {
		is, err = rustValues(ctx, units[0], t.dir, sortedKeys(users))
		return err
	})
	if err := group.Wait(); err != nil {
		return nil, err
	}
	var out []RustConstant
	for _, name := range sortedKeys(users) {
		if was[name] != is[name] {
			out = append(out, RustConstant{Name: name, Source: users[name]})
		}
	}
	return out, nil
}

var (
	// A name of C in Rust code; those of some enumerations stand behind the type.
	rustName = lazy.Regexp(`\b(?:bindings|uapi)::(\w+)(?:::(\w+))?`)
	// Where macros of Rust put names together, or all are imported, each word may be one.
	rustAnyName = lazy.Regexp(`\b(?:bindings|uapi)::[*${]`)
	identifier  = lazy.Regexp(`\b[A-Za-z_]\w*`)
)

// rustNames lists what the kernel's Rust code may have from C, with a file that uses it.
func (b *Builder) rustNames() (map[string]string, error) {
	users := map[string]string{}
	root := b.Kit.Source()
	config, err := os.ReadFile(b.Kit.Config())
	if err != nil {
		return nil, err
	}
	return users, filepath.WalkDir(root, func(file string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(root, file)
		if err != nil {
			return err
		}
		if d.IsDir() && slices.Contains([]string{"Documentation", "tools", "samples", "scripts", "include", "arch"}, name) {
			return filepath.SkipDir
		}
		if path.Ext(name) != ".rs" {
			return nil
		}
		if built, err := rustBuilt(root, name, config); err != nil || !built {
			return err
		}
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		for _, n := range namesOfC(string(text)) {
			users[n] = name
		}
		return nil
	})
}

// namesOfC lists what a source of Rust may have from C.
func namesOfC(text string) []string {
	if rustAnyName().MatchString(text) {
		return identifier().FindAllString(text, -1)
	}
	var out []string
	for _, m := range rustName().FindAllStringSubmatch(text, -1) {
		out = append(out, m[1])
		if m[2] != "" {
			out = append(out, m[2])
		}
	}
	return out
}

// rustBuilt says that a source of Rust is in the kernel, or in a module: the next Makefile
// above it makes an object of it, or of a file above it, and the configuration wants that.
// What belongs to rust/ is always there.
func rustBuilt(root, name string, config []byte) (bool, error) {
	if strings.HasPrefix(name, "rust/") {
		return true, nil
	}
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		makefile, err := os.ReadFile(filepath.Join(root, dir, "Makefile"))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return false, err
		}
		crates, err := filepath.Glob(filepath.Join(root, dir, "*.rs"))
		return slices.ContainsFunc(crates, func(crate string) bool {
			own := path.Dir(name) != dir || path.Base(name) == filepath.Base(crate)
			return own && wanted(makefile, crate, config)
		}), err
	}
	return false, nil
}

// wanted says that a Makefile makes an object of a crate in this configuration.
func wanted(makefile []byte, crate string, config []byte) bool {
	object := regexp.QuoteMeta(strings.TrimSuffix(filepath.Base(crate), ".rs"))
	rule := regexp.MustCompile(`(?m)^\s*[\w-]+-(?:y|m|objs|\$\((CONFIG_\w+)\))\s*[+:]?=.*\b` + object + `\.o\b`)
	for _, m := range rule.FindAllSubmatch(makefile, -1) {
		if len(m[1]) == 0 || bytes.Contains(config, slices.Concat([]byte("\n"), m[1], []byte("=y\n"))) ||
			bytes.Contains(config, slices.Concat([]byte("\n"), m[1], []byte("=m\n"))) {
			return true
		}
	}
	return false
}

// rustValues says what names stand for in a tree, as text; names without an entry are no constants.
func rustValues(ctx context.Context, u Unit, tree string, names []string) (map[string]string, error) {
	const mark = "afloat_constant "
	var source strings.Builder
	for _, header := range rustHeaders {
		fmt.Fprintf(&source, "#if __has_include(%[1]q)\n#include %[1]q\n#endif\n", header)
	}
	for _, n := range names {
		// Only what is defined has a line, with its name as text and what it stands for.
		fmt.Fprintf(&source, "#ifdef %[1]s\n%[2]s\"%[1]s\" %[1]s\n#endif\n", n, mark)
	}
	argv := slices.Concat(u.Command(), []string{"-E", "-P", "-x", "c", "-I.", "-"})
	cmd := kit.Command(tree, argv[0], argv[1:]...)
	cmd.Stdin = strings.NewReader(source.String())
	printed, err := cmd.Run(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the C constants used by Rust code: %w: %.65536s", err, printed.Stderr)
	}
	declarations, macros, _ := strings.Cut(printed.Stdout, "\n"+mark)
	enums := enumerated(declarations)
	out := map[string]string{}
	for _, n := range names {
		if v, ok := enums[n]; ok {
			out[n] = v
		}
	}
	for line := range strings.SplitSeq(macros, "\n") {
		name, value, ok := strings.Cut(strings.TrimPrefix(line, mark), " ")
		if name = strings.Trim(name, `"`); ok {
			out[name] = identifier().ReplaceAllStringFunc(value, func(w string) string {
				if v, ok := enums[w]; ok {
					return "(" + v + ")"
				}
				return w
			})
		}
	}
	return out, nil
}

var enumeration = lazy.Regexp(`\benum\b(?:\s+__attribute__\s*\(\(.*?\)\))?\s*(\w*)\s*\{([^{}]*)\}`)

// enumerated lists the constants of all enumerations in a text, as the last value that the
// source gives and the distance from it. Rust code has those of a named one by both names.
func enumerated(text string) map[string]string {
	out := map[string]string{}
	for _, m := range enumeration().FindAllStringSubmatch(text, -1) {
		base, n := "0", 0
		for _, entry := range topLevel(m[2]) {
			name, value, given := strings.Cut(entry, "=")
			name = identifier().FindString(name)
			if given {
				base, n = strings.Join(strings.Fields(value), " "), 0
			}
			if name != "" {
				out[name] = base + "+" + strconv.Itoa(n)
				out[m[1]+"_"+name] = out[name]
			}
			n++
		}
	}
	return out
}

// topLevel cuts a list at the commas that are not within parentheses.
func topLevel(list string) []string {
	var out []string
	depth, start := 0, 0
	for i, c := range list {
		switch c {
		case '(':
			depth++
		case ')':
			depth--
		case ',':
			if depth == 0 {
				out, start = append(out, list[start:i]), i+1
			}
		}
	}
	return append(out, list[start:])
}
