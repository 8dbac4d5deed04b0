package buildcmd

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/builder/build"
	"github.com/afloat-project/afloat/internal/builder/elfdiff"
	"github.com/afloat-project/afloat/internal/builder/kbuild"
	"github.com/afloat-project/afloat/internal/builder/patch"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// The exit codes of build are what scripts go by.
func TestBuildExitCodes(t *testing.T) {
	refused := &elfdiff.RefusedError{Refusals: []elfdiff.Refusal{
		{Class: elfdiff.ClassInit, Symbol: "a_init", Why: "it has run", Hint: "reboot"},
		{Class: elfdiff.ClassInit, Symbol: "b_init", Why: "it has run", Hint: "reboot"},
	}}
	for _, tc := range []struct {
		name string
		err  error
		code int
		says []string
	}{
		{"refused", fmt.Errorf("link: %w", refused), 2, []string{"cannot live patch a_init: it has run", "b_init", "hint: for patch authors: reboot",
			"hint: see reason code " + string(refused.Refusals[0].Code()) + " in docs/reference/codes.md"}},
		{"unchanged", build.ErrUnchanged, 3, []string{"does not change any compiled code"}},
		{"conflict", &patch.ConflictError{Patch: "p", File: "f.c", Hunk: 2, Why: "gone"}, 4, []string{"f.c: hunk 2", "hint: rebase the patch onto the source of debian:x"}},
		{"clash", &build.ClashError{ConflictError: &patch.ConflictError{Patch: "p", File: "f.c", Hunk: 2, At: "@@ -1 +1 @@", Why: "gone"}, With: "q", Predecessor: true}, 4,
			[]string{"patch p: f.c: hunk 2 (@@ -1 +1 @@): gone; it conflicts with q from the earlier bundle", "hint: rebase the patch onto the source of debian:x with q applied"}},
		{"another kernel", fmt.Errorf("build: %w", problem.WithHint(errors.New("cannot build on b, which is for another kernel: release 1 is not 2"), "give --on the bundle that was built for 2")), 1,
			[]string{"cannot build on b, which is for another kernel: release 1 is not 2", "hint: give --on the bundle that was built for 2"}},
		{"does not compile", &kbuild.CompileError{Source: "f.c", Patched: true, Output: "f.c:1: error", Err: errors.New("exit status 1")}, 4, []string{"f.c:1: error"}},
		{"original does not compile", &kbuild.CompileError{Source: "f.c", Err: errors.New("exit status 1")}, 1, []string{"original f.c"}},
		{"other", errors.New("disk full"), 1, []string{"disk full"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var stderr bytes.Buffer
			err := explainBuild(tc.err, "debian:x")
			cmdutil.Report(&stderr, err)
			if code := cmdutil.ExitCode(err); code != tc.code {
				t.Errorf("exit code %d, want %d", code, tc.code)
			}
			for _, want := range tc.says {
				if !strings.Contains(stderr.String(), want) {
					t.Errorf("%q does not say %q", stderr.String(), want)
				}
			}
			if n := strings.Count(stderr.String(), "hint: for patch authors: reboot"); n > 1 {
				t.Errorf("the same hint %d times", n)
			}
		})
	}
}

func TestBuildTargets(t *testing.T) {
	f := buildFlags{kernels: []string{"debian:6.1.0-55-amd64", "debian:6.1.0-55-cloud-amd64"}, out: "out/%k.afloat", on: "old-%k"}
	got, err := f.targets()
	if err != nil {
		t.Fatal(err)
	}
	want := []kernelTarget{{"debian:6.1.0-55-amd64", "out/6.1.0-55-amd64.afloat", "old-6.1.0-55-amd64"},
		{"debian:6.1.0-55-cloud-amd64", "out/6.1.0-55-cloud-amd64.afloat", "old-6.1.0-55-cloud-amd64"}}
	if !slices.Equal(got, want) {
		t.Errorf("targets %v, want %v", got, want)
	}
	f.out = "one.afloat"
	if _, err := f.targets(); err == nil || !strings.Contains(err.Error(), "would both be written to one.afloat") {
		t.Errorf("one file for two kernels: %v", err)
	}
}

// The exit code of several builds is the worst one.
func TestBuildManyOutcome(t *testing.T) {
	with := func(code int) outcome { return outcome{err: cmdutil.WithExitCode(code, errors.New("x"))} }
	for _, tc := range []struct {
		outcomes []outcome
		code     int
	}{
		{[]outcome{{}, {}}, 0},
		{[]outcome{{}, with(3)}, 3},
		{[]outcome{with(3), with(2), {}}, 2},
		{[]outcome{with(2), with(4)}, 4},
		{[]outcome{with(4), {err: errors.New("disk full")}, with(2)}, 1},
		{[]outcome{with(9), {}}, 1},
	} {
		err := worst(tc.outcomes)
		if (err == nil) != (tc.code == 0) || err != nil && cmdutil.ExitCode(err) != tc.code {
			t.Errorf("worst of %v: %v, want code %d", tc.outcomes, err, tc.code)
		}
	}
	var out bytes.Buffer
	left := bundle.Manifest{Waivers: []bundle.Waiver{{Kind: build.WaiverLeftOut, Of: "a.patch"}, {Kind: "function", Of: "f"}, {Kind: build.WaiverLeftOut, Of: "b.patch"}}}
	list := []outcome{{kernelTarget: kernelTarget{kernel: "debian:a", out: "a.afloat"}, manifest: left}, with(2)}
	if err := outcomeTable(list).Write(&out); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "a.afloat") || !strings.Contains(out.String(), "refused") || !strings.Contains(out.String(), "skipped a.patch, b.patch\n") {
		t.Errorf("table %q", out.String())
	}
}

func TestBuildResultsHaveTheRefusalCode(t *testing.T) {
	refusal := elfdiff.Refusal{Class: elfdiff.ClassInit, Symbol: "a_init", Why: "it has run"}
	err := explainBuild(&elfdiff.RefusedError{Refusals: []elfdiff.Refusal{refusal}}, "debian:x")
	got := buildResults(outcome{err: err}, outcome{err: errors.New("disk full")})
	if got[0].Code == "" || got[0].Code != refusal.Code() || got[1].Code != "" || shortly(err) != string(refusal.Code()) {
		t.Errorf("results %+v, table note %q", got, shortly(err))
	}
}

func TestBootSentences(t *testing.T) {
	report := lab.BootReport{
		Lives: []lab.Lived{{Load: 120 * time.Millisecond, Transition: time.Second, Redirected: 2}, {Redirected: 2}},
		Late:  []string{"nls_utf8"}, Unusable: []*lab.InsertError{{Module: "e1000e", Said: "no such device"}}, Took: 9 * time.Second,
	}
	said := strings.Join(bootSentences("6.1.0-x", report, true), "\n")
	for _, want := range []string{"6.1.0-x in QEMU loaded", "9.0 s with the boot", "loading took 0.12 s and the transition 1.00 s", "2 functions redirected",
		"check script passed", "module nls_utf8 was also loaded after", "no use for module e1000e"} {
		if !strings.Contains(said, want) {
			t.Errorf("%q is not in\n%s", want, said)
		}
	}
	for _, want := range []string{"reverted the patch without a kernel warning; 9.0 s including the boot", "/sys were exercised throughout",
		"while the live patch was applied", "nls_utf8 was also patched when loaded after", "could not load module e1000e, so its functions were not tested"} {
		if printed := Describe(said); !strings.Contains(printed, want) {
			t.Errorf("%q is not in\n%s", want, printed)
		}
	}
	err := explainBuild(fmt.Errorf("the bundle was not signed: %w", &lab.BootTestError{Release: "6.1.0-x", Why: "the check", Console: "end"}), "debian:x")
	if cmdutil.ExitCode(err) != cmdutil.ExitRefused {
		t.Errorf("exit code %d of %v", cmdutil.ExitCode(err), err)
	}
}

// Files of one name in several folders are told apart by their paths.
func TestReadDiffsNames(t *testing.T) {
	t.Chdir(t.TempDir())
	var files []string
	for _, name := range []string{"one/0001.patch", "two/0001.patch", "two/0002.patch"} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte("--- a/f.c\n+++ b/f.c\n@@ -1 +1 @@\n-a\n+b\n"), 0o644)); err != nil {
			t.Fatal(err)
		}
		files = append(files, "./"+name)
	}
	inputs, err := readDiffs(files)
	if err != nil || len(inputs) != 3 || inputs[0].Name != "one/0001.patch" || inputs[1].Name != "two/0001.patch" || inputs[2].Name != "0002.patch" {
		t.Errorf("%v, %v", inputs, err)
	}
}
