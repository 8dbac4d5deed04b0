package patches

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sync/errgroup"
	"golang.org/x/tools/txtar"

	"github.com/afloat-project/afloat/internal/builder/build"
	"github.com/afloat-project/afloat/internal/builder/elfdiff"
	"github.com/afloat-project/afloat/internal/builder/kbuild"
	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
	"github.com/afloat-project/afloat/internal/builder/patch"
	"github.com/afloat-project/afloat/internal/lab"
)

// usualKernel is the one that every change in testdata is for.
const (
	usualKernel = "debian:6.1.0-47-amd64"
	usualSeries = "6.1"
)

// testKernel is the kernel under test: AFLOAT_PATCHES_KERNEL names another than the
// usual one, as `make series` does.
func testKernel() string {
	if k := os.Getenv("AFLOAT_PATCHES_KERNEL"); k != "" {
		return k
	}
	return usualKernel
}

// guestLimit is for the boot and all live patches, on a busy machine without KVM.
const guestLimit = 8 * time.Minute

// change is one file of testdata.
type change struct {
	name  string
	files map[string]string
	out   *build.Output
	err   error
}

// readChanges reads the changes as they are for the kernel under test: where its
// series has other source, a file such as "change.patch 5.10" takes the place of the plain one.
func readChanges(t *testing.T) []*change {
	t.Helper()
	paths, err := filepath.Glob("testdata/*.txtar")
	if err != nil || len(paths) == 0 {
		t.Fatalf("%d changes, %v", len(paths), err)
	}
	ref, err := kit.ParseRef(testKernel())
	if err != nil {
		t.Fatal(err)
	}
	var changes []*change
	for _, path := range paths {
		archive, err := txtar.ParseFile(path)
		if err != nil {
			t.Fatal(err)
		}
		c := &change{name: strings.TrimSuffix(filepath.Base(path), ".txtar"), files: map[string]string{}}
		for _, f := range archive.Files {
			c.files[f.Name] = string(f.Data)
		}
		for name := range maps.Clone(c.files) {
			plain, _, _ := strings.Cut(name, " ")
			if text, ok := c.files[variant(c.files, plain, ref.Series())]; ok {
				c.files[plain] = text
			}
		}
		if c.isBuilt() != (c.files["check"] != "") {
			t.Errorf("%s: a check is for what is built, and for nothing else", path)
		}
		changes = append(changes, c)
	}
	return changes
}

// variant names the file that a series has in place of a plain one, if any: its
// own, or that of the last series before it to need another than the usual kernel.
func variant(files map[string]string, plain, series string) string {
	best := ""
	for name := range files {
		of, ok := strings.CutPrefix(name, plain+" ")
		switch {
		case !ok:
		case of == series:
			return name
		case newer(of, usualSeries) && newer(series, of) && (best == "" || newer(of, best)):
			best = of
		}
	}
	return plain + " " + best
}

// newer compares series such as 6.18 and 6.9.
func newer(a, b string) bool {
	var major, minor [2]int
	for i, s := range []string{a, b} {
		fmt.Sscanf(s, "%d.%d", &major[i], &minor[i])
	}
	return major[0] > major[1] || major[0] == major[1] && minor[0] > minor[1]
}

func TestVariant(t *testing.T) {
	files := map[string]string{"check": "", "check 5.10": "", "check 6.12": "", "check 6.9": "", "expect 7.3": ""}
	for series, want := range map[string]string{"5.10": "check 5.10", "5.15": "check ", "6.1": "check ", "6.9": "check 6.9",
		"6.10": "check 6.9", "6.18": "check 6.12", "7.3": "check 6.12"} {
		if got := variant(files, "check", series); got != want {
			t.Errorf("%s: %q, want %q", series, got, want)
		}
	}
}

// TestNotBuilt builds every change of which no live patch may come.
func TestNotBuilt(t *testing.T) {
	k := kittest.Open(t, testKernel())
	changes := slices.DeleteFunc(wanted(readChanges(t)), (*change).isBuilt)
	buildAll(t, k, changes)
	for _, c := range changes {
		t.Run(c.name, func(t *testing.T) { c.checkOutcome(t) })
	}
}

// TestBuilt builds every other change and takes its live patch through its life,
// all in one guest. It takes up to two minutes: `make patches`.
func TestBuilt(t *testing.T) {
	k := kittest.Open(t, testKernel())
	if os.Getenv("AFLOAT_PATCHES") == "" {
		t.Skip("loads a live patch of each kind in a guest with AFLOAT_PATCHES=1, as `make patches` does, or those of AFLOAT_PATCHES=NAME,NAME")
	}
	changes := slices.DeleteFunc(wanted(readChanges(t)), func(c *change) bool { return !c.isBuilt() })
	buildAll(t, k, changes)
	h := boot(t, k)
	for _, c := range changes {
		t.Run(c.name, func(t *testing.T) {
			c.checkOutcome(t)
			if c.out != nil && h != nil {
				c.live(t, h)
			}
		})
	}
}

// TestHintsLead checks that what a refusal advises works: for each class of which
// another way exists, a refused change names one that goes that way, and is built.
func TestHintsLead(t *testing.T) {
	changes, followed := readChanges(t), map[string]bool{}
	built := map[string]bool{}
	for _, c := range changes {
		built[c.name] = c.isBuilt()
	}
	for _, c := range changes {
		by := strings.TrimSpace(c.files["followed by"])
		if by != "" && !built[by] {
			t.Errorf("%s is followed by %q, which is no change that is built", c.name, by)
		}
		for class := range strings.FieldsSeq(strings.TrimPrefix(c.files["expect"], "refused ")) {
			followed[class] = followed[class] || by != ""
		}
	}
	for _, class := range []elfdiff.Class{elfdiff.ClassInit, elfdiff.ClassData, elfdiff.ClassType, elfdiff.ClassNoHook, elfdiff.ClassSymbol, elfdiff.ClassUncalled,
		elfdiff.ClassStaticLocal, elfdiff.ClassSection, elfdiff.ClassJumpLabel, elfdiff.ClassStaticCall, elfdiff.ClassReference, elfdiff.ClassAddress} {
		if !followed[string(class)] {
			t.Errorf("no change shows that the hint of a refusal %q works", class)
		}
	}
}

// wanted keeps the changes that AFLOAT_PATCHES names, if it names some.
func wanted(changes []*change) []*change {
	names := os.Getenv("AFLOAT_PATCHES")
	if names == "" || names == "1" {
		return changes
	}
	return slices.DeleteFunc(changes, func(c *change) bool { return !slices.Contains(strings.Split(names, ","), c.name) })
}

func buildAll(t *testing.T, k *kit.Kit, changes []*change) {
	t.Helper()
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	start, work := time.Now(), t.TempDir()
	var group errgroup.Group
	group.SetLimit(2)
	for _, c := range changes {
		group.Go(func() error {
			input := build.Input{Name: c.name, Text: []byte(c.files["change.patch"])}
			c.out, c.err = build.Build(t.Context(), build.Options{Kit: k, Name: c.name, Patches: []build.Input{input},
				Key: key, WorkDir: work, Parallel: 1, Now: time.Now()})
			return nil // a failed build may be what is expected
		})
	}
	_ = group.Wait()
	t.Logf("%d builds took %.1f s", len(changes), time.Since(start).Seconds())
}

// isBuilt says whether a live patch is to come of the change.
func (c *change) isBuilt() bool { return strings.HasPrefix(c.files["expect"], "built") }

func (c *change) checkOutcome(t *testing.T) {
	if c.outcome() == "does not apply" && c.outcome() != strings.TrimSpace(c.files["expect"]) && testKernel() != usualKernel {
		t.Skip("not written for this kernel's source: ", c.err)
	}
	if d := cmp.Diff(inOrder(strings.TrimSpace(c.files["expect"])), inOrder(c.outcome())); d != "" {
		t.Errorf("%s\n%v", d, c.err)
	}
	if refused, ok := errors.AsType[*elfdiff.RefusedError](c.err); ok && c.files["code"] != "" {
		for _, r := range refused.Refusals {
			if want := strings.TrimSpace(c.files["code"]); string(r.Code()) != want {
				t.Errorf("%s is refused with %s, want %s", r.Symbol, r.Code(), want)
			}
		}
	}
	if want := strings.TrimSpace(c.files["says"]); !strings.Contains(fmt.Sprint(c.err), want) {
		t.Errorf("the error lacks %q: %v", want, c.err)
	}
	if want, given := c.files["risks"]; given && c.out != nil {
		var got strings.Builder
		for _, r := range c.out.Manifest.Evidence.Risks {
			fmt.Fprintf(&got, "%s %s\n", r.Kind, r.Function)
		}
		if d := cmp.Diff(want, got.String()); d != "" {
			t.Errorf("risks: %s", d)
		}
	}
}

// inOrder sorts the functions of a built patch: their order is the compiler's and varies between kernels.
func inOrder(outcome string) string {
	functions, built := strings.CutPrefix(outcome, "built ")
	if !built {
		return outcome
	}
	return "built " + strings.Join(slices.Sorted(strings.FieldsSeq(functions)), " ")
}

// outcome is what became of the change, in the words of the expect file.
func (c *change) outcome() string {
	if c.err == nil {
		words := []string{"built"}
		for _, f := range c.out.Manifest.Functions {
			words = append(words, f.Object+":"+f.Name)
		}
		return strings.Join(words, " ")
	}
	if errors.Is(c.err, build.ErrUnchanged) {
		return "unchanged"
	}
	if _, ok := errors.AsType[*patch.ConflictError](c.err); ok {
		return "does not apply"
	}
	if refused, ok := errors.AsType[*elfdiff.RefusedError](c.err); ok {
		return "refused " + classes(refused.Refusals)
	}
	word := strings.TrimPrefix(strings.TrimSpace(c.files["expect"]), "does not compile ")
	if e, ok := errors.AsType[*kbuild.CompileError](c.err); ok && e.Patched && strings.Contains(e.Output, word) {
		return "does not compile " + word
	}
	return "failed"
}

// classes lists the refusals' classes, each once, and names refusals that leave
// the author alone.
func classes(refusals []elfdiff.Refusal) string {
	var words []string
	seen := map[elfdiff.Class]bool{}
	for _, r := range refusals {
		if r.Why == "" || r.Hint == "" || !documented(r) {
			words = append(words, fmt.Sprintf("(without a reason, hint or code: %+v)", r))
		}
		if !seen[r.Class] {
			seen[r.Class] = true
			words = append(words, string(r.Class))
		}
	}
	return strings.Join(words, " ")
}

// boot starts the guest in which all live patches are tried. It returns nil
// where this machine cannot run one.
func boot(t *testing.T, k *kit.Kit) *lab.Host {
	t.Helper()
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Log("the live patches were not loaded: ", err)
		return nil
	}
	guest := guestHelper(t)
	start := time.Now()
	h, end, err := lab.Trial{
		Kernel: lab.KernelOf(k), Guest: guest, Modules: []string{"dummy", "8021q"}, MemoryMB: 512,
	}.Boot(t.Context())
	if end != nil {
		t.Cleanup(func() {
			if err := end(context.Background()); err != nil {
				t.Error(err)
			}
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("boot took %.1f s", time.Since(start).Seconds())
	return h
}

// guestHelper builds the lab's guest helper.
func guestHelper(t *testing.T) string {
	return program(t, "github.com/afloat-project/afloat/cmd/afloat-lab-guest")
}

// program builds a program for the guest and returns its file.
func program(t *testing.T, path string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "program")
	build := exec.Command("go", "build", "-trimpath", "-ldflags", "-s -w", "-o", file, path)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v: %s", path, err, out)
	}
	return file
}

// live loads the built patch in the guest, has its check run, and unloads it.
func (c *change) live(t *testing.T, h *lab.Host) {
	ctx, cancel := context.WithTimeout(t.Context(), guestLimit)
	defer cancel()
	lived, err := lab.Life{
		Name: c.out.Manifest.Module, Patch: c.out.Module,
		Check: []byte("#!/bin/sh -e\n" + c.files["check"]), Contrast: true,
		Late: strings.Fields(c.files["later"]), Warns: strings.TrimSpace(c.files["warns"]),
	}.Run(ctx, h)
	if err != nil {
		t.Fatal(err)
	}
	if want := len(c.out.Manifest.Functions); lived.Redirected != want {
		t.Errorf("the kernel redirected %d of %d functions", lived.Redirected, want)
	}
}
