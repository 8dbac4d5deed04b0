package lab

import (
	"debug/elf"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// addExecutables adds programs of this machine to an initramfs, each under its key in paths.
// The initramfs has no C library, so dynamically linked programs bring their loader and libraries.
// That includes afloat's own programs after a plain go install, which enables cgo.
func addExecutables(a *archive, paths map[string]string) error {
	files := map[string]string{}
	for name, path := range paths {
		libraries, err := sharedLibraries(path)
		if err != nil {
			return err
		}
		files[name] = path
		for _, library := range libraries {
			files[clean(library)] = library
		}
	}
	for name, path := range files {
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		a.file(name, 0o755, content)
	}
	return nil
}

// sharedLibraries returns the loader and the libraries that a program needs; none if it is static.
func sharedLibraries(path string) ([]string, error) {
	f, err := elf.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read program %s: %w", path, err)
	}
	defer f.Close()
	if f.Machine != elf.EM_X86_64 {
		return nil, fmt.Errorf("%s is built for %s, but guests are x86-64", path, f.Machine)
	}
	if !slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }) {
		return nil, nil
	}
	ldd := exec.Command("ldd", path)
	// The guest has neither LD_LIBRARY_PATH nor LD_PRELOAD, so they must not steer the answer.
	ldd.Env = []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C"}
	out, err := ldd.Output()
	if err != nil {
		return nil, fmt.Errorf("list the libraries of %s: %w", path, err)
	}
	var libraries []string
	for line := range strings.Lines(string(out)) {
		if name, missing := strings.CutSuffix(strings.TrimSpace(line), " => not found"); missing {
			return nil, fmt.Errorf("%s needs the library %s, which is not installed", path, name)
		}
		for word := range strings.FieldsSeq(line) {
			if filepath.IsAbs(word) {
				libraries = append(libraries, word)
			}
		}
	}
	return libraries, nil
}
