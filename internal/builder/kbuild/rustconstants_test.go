package kbuild

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
)

func TestConstantsOfEnumerations(t *testing.T) {
	got := enumerated("enum e { A, B = (1 << 2), C, D = f(1, 2), };\nenum __attribute__((packed)) { X };\nstruct s { enum { Y = A } y; };")
	want := map[string]string{"A": "0+0", "B": "(1 << 2)+0", "C": "(1 << 2)+1", "D": "f(1, 2)+0", "X": "0+0", "Y": "A+0",
		"e_A": "0+0", "e_B": "(1 << 2)+0", "e_C": "(1 << 2)+1", "e_D": "f(1, 2)+0", "_X": "0+0", "_Y": "A+0"}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
}

func TestNamesOfC(t *testing.T) {
	for text, want := range map[string][]string{
		"let a = bindings::GFP_KERNEL | uapi::B;":    {"GFP_KERNEL", "B"},
		"bindings::hrtimer_restart::HRTIMER_RESTART": {"hrtimer_restart", "HRTIMER_RESTART"},
		"const A: u32 = 1;":                          nil,
		"use kernel::bindings::{X, Y};":              {"use", "kernel", "bindings", "X", "Y"},
		"-(crate::bindings::$err as i32) E2BIG, 7":   {"crate", "bindings", "err", "as", "i32", "E2BIG"},
	} {
		if got := namesOfC(text); !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

func TestWantedCrates(t *testing.T) {
	const config = "\nCONFIG_A=y\nCONFIG_B=m\n# CONFIG_C is not set\n"
	const makefile = "obj-$(CONFIG_A) += a.o\ndrm-$(CONFIG_B)\t+= x.o b.o\nobj-$(CONFIG_C) += c.o\nt-objs += d.o\nRUSTFLAGS_e.o := $(F)\n"
	for crate, want := range map[string]bool{"a.rs": true, "b.rs": true, "c.rs": false, "d.rs": true, "e.rs": false} {
		if got := wanted([]byte(makefile), "/src/"+crate, []byte(config)); got != want {
			t.Errorf("%s: %v", crate, got)
		}
	}
}

// Constants of a real kernel: some that Rust code has, as a macro and of an enumeration, and what it has not.
func TestRustConstants(t *testing.T) {
	k := kittest.Open(t, "debian:7.3.4+deb13-amd64")
	b := &Builder{Kit: k}
	x, err := LoadIndex(t.Context(), k, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ file, old, fresh, want string }{
		{"include/linux/cpufreq.h", "#define CPUFREQ_TABLE_END\t\t~1u", "#define CPUFREQ_TABLE_END\t\t~2u", "CPUFREQ_TABLE_END"},
		{"include/linux/hrtimer_types.h", "HRTIMER_NORESTART,", "HRTIMER_OTHER, HRTIMER_NORESTART,", "HRTIMER_NORESTART"},
		{"include/linux/cpufreq.h", "#define CPUFREQ_ENTRY_INVALID\t\t~0u", "#define CPUFREQ_ENTRY_INVALID\t\t~2u", ""},
		{"include/linux/timekeeping.h", "return ktime_get_with_offset(TK_OFFS_TAI);", "return ktime_get_with_offset(TK_OFFS_BOOT);", ""},
	} {
		source, err := os.ReadFile(filepath.Join(k.Source(), tt.file))
		text := string(source)
		if err != nil || !strings.Contains(text, tt.old) {
			t.Fatalf("%s has no %q: %v", tt.file, tt.old, err)
		}
		found, err := b.RustConstants(t.Context(), x, t.TempDir(), map[string][]byte{tt.file: []byte(strings.Replace(text, tt.old, tt.fresh, 1))})
		if err != nil {
			t.Fatal(err)
		}
		named := slices.ContainsFunc(found, func(c RustConstant) bool { return c.Name == tt.want })
		if named != (tt.want != "") || tt.want == "" && len(found) > 0 {
			t.Errorf("%s: found %v, want %q", tt.fresh, found, tt.want)
		}
	}
}
