package lab

import (
	"bytes"
	"debug/elf"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFindNear(t *testing.T) {
	const private, beside, legacy = "libexec/afloat/afloat-lab-guest", "bin/afloat-lab-guest", "bin/lab-guest"
	for name, tc := range map[string]struct {
		files []string
		want  string
	}{
		"package":                 {[]string{private}, private},
		"go install":              {[]string{beside}, beside},
		"earlier name":            {[]string{legacy}, legacy},
		"private folder first":    {[]string{legacy, beside, private}, private},
		"current name first":      {[]string{legacy, beside}, beside},
		"a folder is no program":  {[]string{private + "/file", legacy}, legacy},
		"incomplete installation": {[]string{"bin/afloat"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			prefix := t.TempDir()
			for _, file := range tc.files {
				path := filepath.Join(prefix, file)
				if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, nil, 0o755)); err != nil {
					t.Fatal(err)
				}
			}
			got, err := findNear(filepath.Join(prefix, "bin/afloat"), []string{"afloat-lab-guest", "lab-guest"})
			_, incomplete := errors.AsType[*IncompleteError](err)
			if strings.TrimPrefix(got, prefix+"/") != tc.want || incomplete != (tc.want == "") {
				t.Errorf("found %q, %v; want %q", got, err, tc.want)
			}
		})
	}
}

// The system's shell stands in for a program built with cgo. test/install boots the real ones.
func TestDynamicProgramBringsItsLibraries(t *testing.T) {
	shell, err := elf.Open("/bin/sh")
	if err != nil {
		t.Fatal(err)
	}
	defer shell.Close()
	needed, err := shell.ImportedLibraries()
	if err != nil || len(needed) == 0 {
		t.Fatalf("/bin/sh needs %q, %v; want a dynamically linked program", needed, err)
	}
	t.Setenv("LD_PRELOAD", "libm.so.6")
	var b bytes.Buffer
	if err := addExecutables(newArchive(&b), map[string]string{"bin/program": "/bin/sh"}); err != nil {
		t.Fatal(err)
	}
	// An entry's name is padded to four bytes, and its content follows.
	holds := func(name string) bool {
		for padding := 1; padding <= 4; padding++ {
			if bytes.Contains(b.Bytes(), []byte(name+strings.Repeat("\x00", padding)+elf.ELFMAG)) {
				return true
			}
		}
		return false
	}
	for _, name := range append(needed, "bin/program", "lib64/ld-linux-x86-64.so.2") {
		if !holds(name) {
			t.Errorf("the initramfs lacks %s", name)
		}
	}
	if holds("libm.so.6") {
		t.Error("the initramfs holds a library of LD_PRELOAD")
	}
}

func TestUnusableProgramIsRefused(t *testing.T) {
	arm, err := os.ReadFile("/bin/sh")
	if err != nil {
		t.Fatal(err)
	}
	const machineOffset = 18
	arm[machineOffset] = byte(elf.EM_AARCH64)
	for want, content := range map[string][]byte{"guests are x86-64": arm, "read program": []byte("a truncated download")} {
		path := filepath.Join(t.TempDir(), "helper")
		if err := os.WriteFile(path, content, 0o755); err != nil {
			t.Fatal(err)
		}
		if _, err := sharedLibraries(path); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), path) {
			t.Errorf("got %v, want %q and the path", err, want)
		}
	}
}
