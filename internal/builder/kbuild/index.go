package kbuild

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// Index knows every object of one kernel's build, by its source. One source may make several.
type Index struct {
	units map[string][]Unit
	fixed map[string][]Unit // those that no live patch can replace
}

// Names of the index in the kit's cache, which change with its format.
const (
	indexFile     = "objects-6.gob.gz"
	indexWithRust = "objects-rust-2.gob.gz"
)

// minUnits: a kernel has thousands of objects, so fewer mean that make stopped early.
const minUnits = 500

// Units returns how to make the objects of a source file, given by its path in
// the tree. It refuses, with a *RefusedError, what is not built in this
// configuration and what a live patch cannot replace.
func (x *Index) Units(source string) ([]Unit, error) {
	units := x.units[source]
	if len(units) == 0 {
		return nil, &RefusedError{Source: source, Why: "this kernel's configuration does not build the file", Unbuilt: true}
	}
	var out []Unit
	for _, u := range units {
		for name := range strings.SplitSeq(u.Module, ":") { // one for each module that has the object
			u.Module = name
			out = append(out, u)
		}
	}
	return out, nil
}

// ForeignError says that the tree, configured as it is, would not make the
// modules that the kernel ships: they are of another configuration or source.
type ForeignError struct {
	Missing []string // modules, sorted
	Shipped int
}

func (e *ForeignError) Error() string {
	return fmt.Sprintf("the source and configuration do not build %d of the kernel's %d shipped modules, such as %s",
		len(e.Missing), e.Shipped, e.Missing[0])
}

// checkModules returns a *ForeignError where more than one in a hundred of the
// shipped in-tree modules has no object. The rest of them may be all assembly.
func (x *Index) checkModules(k *kit.Kit) error {
	have := map[string]bool{}
	for _, units := range x.units {
		for _, u := range units {
			for name := range strings.SplitSeq(u.Module, ":") {
				have[name] = true
			}
		}
	}
	var missing []string
	for name := range k.Modules {
		if have[name] {
			continue
		}
		if m, err := k.ReadModule(name); err != nil || m.InTree {
			missing = append(missing, name)
		}
	}
	if len(missing)*100 <= len(k.Modules) {
		return nil
	}
	slices.Sort(missing)
	return &ForeignError{Missing: missing, Shipped: len(k.Modules)}
}

// Sources lists every source file that the kernel is built from, sorted.
func (x *Index) Sources() []string { return sortedKeys(x.units) }

func newIndex(units []Unit) *Index {
	x := &Index{units: make(map[string][]Unit, len(units)), fixed: map[string][]Unit{}}
	seen := make(map[string]bool, len(units))
	for _, u := range units {
		if !seen[u.Object] {
			seen[u.Object] = true
			source, of := path.Clean(u.Source), x.units // amdgpu names some as amdgpu/../display/x.c
			if u.Fixed() != "" {
				of = x.fixed
			}
			of[source] = append(of[source], u)
		}
	}
	return x
}

// LoadIndex reads the kit's index, or asks make for it first, which takes
// half a minute and happens once per kit. progress, if set, is told when it does.
// Errors are a *ForeignError where the kit does not hang together.
func LoadIndex(ctx context.Context, k *kit.Kit, progress func(string)) (*Index, error) {
	name, err := byHelpers(k, indexFile, indexWithRust)
	if err != nil {
		return nil, fmt.Errorf("list objects of %s: %w", k.Ref, err)
	}
	file := filepath.Join(k.Cache(), name)
	// Earlier releases stored indexes without the commands that separateObjtool finds.
	if units, err := readIndex(file); err == nil && slices.ContainsFunc(units, func(u Unit) bool { return u.Objtool != nil }) {
		return newIndex(units), nil
	}
	if progress != nil {
		progress("indexing the kernel's objects (once per kernel)")
	}
	units, err := askMake(ctx, k)
	if err != nil {
		return nil, fmt.Errorf("list objects of %s: %w", k.Ref, err)
	}
	x := newIndex(units)
	if err := x.checkModules(k); err != nil {
		return nil, fmt.Errorf("list objects of %s: %w", k.Ref, err)
	}
	if err := writeIndex(file, units); err != nil {
		return nil, fmt.Errorf("list objects of %s: %w", k.Ref, err)
	}
	return x, nil
}

// askMake lets make print what it would run for the whole kernel.
func askMake(ctx context.Context, k *kit.Kit) ([]Unit, error) {
	if err := dropObjects(ctx, k); err != nil {
		return nil, err
	}
	units, err := dryRun(ctx, k, "vmlinux", "modules")
	if err != nil {
		return nil, err
	}
	if len(units) < minUnits {
		return nil, fmt.Errorf("make lists too few objects (%d)", len(units))
	}
	// What unpacks the kernel at boot is made after the kernel, which is not there.
	boot, err := dryRun(ctx, k, "--old-file=vmlinux", "bzImage")
	if err != nil {
		return nil, err
	}
	forRust, err := helperUnits(ctx, k, units)
	if err != nil {
		return nil, err
	}
	constants, err := constantUnits(k)
	return slices.Concat(units, boot, forRust, constants), err
}

// dropObjects removes what make compiled while it generated sources: it would not say
// how it makes what is there.
func dropObjects(ctx context.Context, k *kit.Kit) error {
	if k.Shared() && unix.Access(k.Source(), unix.W_OK) != nil { // kbuild's compiler probes would fail, and it would list wrong flags
		return fmt.Errorf(`the shared kit in %s is %w; ask its administrator to run "afloat kernel fetch %s"`, k.Dir, kit.ErrReadOnly, k.Ref)
	} else if k.Shared() {
		return nil // its owner has asked before
	}
	unlock, err := lockSource(ctx, k)
	if err != nil {
		return err
	}
	defer unlock()
	return filepath.WalkDir(k.Source(), func(file string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if name := d.Name(); d.IsDir() && (name == "tools" || name == "scripts" || name == "Documentation") {
			return filepath.SkipDir
		}
		made := path.Ext(file) == ".o"
		if path.Ext(file) == ".lds" { // some are sources
			_, err := os.Stat(file + ".S")
			made = err == nil
		}
		if made && d.Type().IsRegular() {
			return os.Remove(file)
		}
		return nil
	})
}

// constantUnits reads how the sources were compiled that assembly has its constants
// from: make did so when it prepared the tree, and would not do it again.
func constantUnits(k *kit.Kit) ([]Unit, error) {
	var units []Unit
	for _, record := range []string{"kernel/.bounds.s.cmd", "arch/x86/kernel/.asm-offsets.s.cmd"} {
		text, err := os.ReadFile(filepath.Join(k.Source(), record))
		if err != nil {
			return nil, err
		}
		line, _, _ := strings.Cut(string(text), "\n")
		_, line, _ = strings.Cut(line, ":= ")
		commands := splitShell(line)
		if len(commands) == 0 || len(commands[0]) < 4 {
			return nil, fmt.Errorf("no command found in %s", record)
		}
		u, ok := unitOf(commands[0])
		if !ok {
			return nil, fmt.Errorf("no compiler command found in %s", record)
		}
		units = append(units, u)
	}
	return units, nil
}

// dryRun reads the objects out of what make would run. It ends with an error,
// because what it would link was never made; what counts is whether the objects
// are all there.
func dryRun(ctx context.Context, k *kit.Kit, targets ...string) ([]Unit, error) {
	out, err := os.CreateTemp(k.Cache(), ".make-*")
	if err != nil {
		return nil, err
	}
	defer os.Remove(out.Name())
	defer out.Close()
	// Without --output-sync, lines longer than make's buffer mix when several makes
	// write at once, and their objects are lost. Without --no-print-directory newer
	// kernels start make anew, which forgets what --old-file says.
	args := append(kit.MakeArgs(k.Dir, k.Compiler, k.ID), "-n", "-k", "--no-print-directory", "--output-sync=target", "-j"+strconv.Itoa(runtime.NumCPU()))
	cmd := kit.Command(k.Source(), "make", append(args, targets...)...)
	cmd.Stdout, cmd.Stderr = out, io.Discard
	_, runErr := cmd.Run(ctx)
	if _, ok := errors.AsType[*exec.ExitError](runErr); (runErr != nil && !ok) || ctx.Err() != nil {
		return nil, cmp.Or(context.Cause(ctx), runErr)
	}
	if _, err := out.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	return parseUnits(out, k.Compiler)
}

func parseUnits(r io.Reader, compiler string) ([]Unit, error) {
	var units []Unit
	var late []string
	modules := map[string][]string{}
	objtool := map[string][]string{} // by object
	scan := bufio.NewScanner(r)
	scan.Buffer(make([]byte, 1<<16), 16<<20)
	for scan.Scan() {
		if u, ok := parseUnit(scan.Text(), compiler); ok {
			units = append(units, u)
			continue
		}
		module, objects := linkedInto(scan.Text())
		for _, o := range objects {
			modules[o] = append(modules[o], module)
		}
		if object, command := separateObjtool(scan.Text()); command != nil {
			objtool[object] = command
		}
		if late == nil {
			late = lateObjtool(scan.Text())
		}
	}
	nameModules(units, modules)
	for i, u := range units {
		if u.Objtool == nil {
			units[i].Objtool = objtool[u.Object]
		}
	}
	if late != nil {
		addLateObjtool(units, late)
	}
	return units, scan.Err()
}

// linkedInto reads the line by which make writes the list of a module's objects,
// DIR/NAME.mod; nothing from every other line.
func linkedInto(line string) (module string, objects []string) {
	if !strings.Contains(line, ".mod") {
		return "", nil
	}
	for _, c := range splitShell(line) {
		at, n := slices.Index(c, "|"), len(c)
		if n < 4 || c[0] != "printf" || at < 0 || c[n-2] != ">" || path.Ext(c[n-1]) != ".mod" {
			continue
		}
		for _, name := range c[2:at] {
			objects = append(objects, path.Join(path.Dir(c[n-1]), name))
		}
		return kernel.ModuleName(strings.TrimSuffix(c[n-1], ".mod")), objects
	}
	return "", nil
}

// nameModules corrects the modules of objects by the lists. The name that the
// compiler is told is another where the rule is not the module's own: xe compiles
// files of i915 by one that takes each for a module.
func nameModules(units []Unit, modules map[string][]string) {
	for i, u := range units {
		if names := modules[path.Clean(u.Object)]; u.Module != "" && len(names) > 0 {
			slices.Sort(names)
			units[i].Module = strings.Join(slices.Compact(names), ":")
		}
	}
}

// separateObjtool reads a line that runs objtool on an object. Older kernels, such as 5.10
// and 5.15, do not have that command in the compiler's line.
func separateObjtool(line string) (object string, command []string) {
	if !strings.Contains(line, "tools/objtool/objtool ") {
		return "", nil
	}
	for _, c := range splitShell(line) {
		if n := len(c); n > 2 && path.Base(c[0]) == "objtool" {
			return c[n-1], c[:n-1]
		}
	}
	return "", nil
}

// lateObjtool finds the command that kernels with IBT run on each linked
// module, instead of on each object (delay-objtool in scripts/Makefile.lib).
func lateObjtool(line string) []string {
	at := strings.Index(line, "tools/objtool/objtool ")
	if at < 0 || !strings.Contains(line[at:], " --link ") || !strings.Contains(line[at:], " --module ") {
		return nil
	}
	for _, c := range splitShell(line) {
		if n := len(c); n > 2 && path.Base(c[0]) == "objtool" && slices.Contains(c, "--link") && strings.HasSuffix(c[n-1], ".o") {
			return c[:n-1]
		}
	}
	return nil
}

// addLateObjtool lets objtool run on each object after all: a live patch needs
// what it adds (unwind tables, return and call sites), and takes it from single objects.
func addLateObjtool(units []Unit, module []string) {
	vmlinux := slices.DeleteFunc(slices.Clone(module), func(arg string) bool { return arg == "--module" })
	for i := range units {
		switch {
		case units[i].Objtool != nil:
		case units[i].Module != "":
			units[i].Objtool = module
		default:
			units[i].Objtool = vmlinux
		}
	}
}

// stored is the index on disk: thousands of objects share few lists of flags.
type stored struct {
	Flags [][]string
	Units []storedUnit
}

type storedUnit struct {
	Object  string
	Source  string
	Module  string
	Common  int      // index into Flags
	Own     []string // flags that name the object itself
	Objtool int      // index into Flags, or -1
}

func writeIndex(file string, units []Unit) error {
	var s stored
	at := map[string]int{}
	intern := func(flags []string) int {
		key := strings.Join(flags, "\x00")
		if n, ok := at[key]; ok {
			return n
		}
		at[key] = len(s.Flags)
		s.Flags = append(s.Flags, flags)
		return at[key]
	}
	for _, u := range units {
		su := storedUnit{Object: u.Object, Source: u.Source, Module: u.Module, Objtool: -1}
		command := u.Command()
		n := slices.IndexFunc(command, ownFlag)
		if n < 0 {
			n = len(command)
		}
		su.Common, su.Own = intern(command[:n]), command[n:]
		if u.Objtool != nil {
			su.Objtool = intern(u.Objtool)
		}
		s.Units = append(s.Units, su)
	}
	return kit.StoreGzip(file, s)
}

// ownFlag finds where the flags begin that differ from object to object.
func ownFlag(flag string) bool {
	return strings.HasPrefix(flag, "-DKBUILD_") || strings.HasPrefix(flag, "-D__KBUILD_")
}

func readIndex(file string) ([]Unit, error) {
	var s stored
	if err := kit.LoadGzip(file, &s); err != nil {
		return nil, err
	}
	units := make([]Unit, len(s.Units))
	for i, su := range s.Units {
		if su.Common < 0 || su.Common >= len(s.Flags) || su.Objtool >= len(s.Flags) {
			return nil, errors.New("object index refers to unknown flags")
		}
		units[i] = Unit{Object: su.Object, Source: su.Source, Module: su.Module, Compile: s.Flags[su.Common], Own: su.Own}
		if su.Objtool >= 0 {
			units[i].Objtool = s.Flags[su.Objtool]
		}
	}
	return units, nil
}
