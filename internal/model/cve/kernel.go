package cve

import (
	"path"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/model/kernel"
)

// Vmlinux stands for the kernel itself among the names of modules.
const Vmlinux = "vmlinux"

// Kernel is what an exact kernel is made of, as far as CVEs name it.
type Kernel struct {
	ID kernel.ID `json:"id"`
	// Files that CVEs name to the modules that they are part of, or Vmlinux. One with none
	// is in the source and not compiled; of one that is not here nothing is known.
	Files map[string][]string `json:"files"`
	// Ways by which its modules are loaded.
	Ways map[string]Way `json:"ways"`
	// Blockable are the modules that a shield may block, each with those that need it; nil for not known.
	Blockable map[string][]string `json:"blockable,omitempty"`
}

// moves are folders that have another name in newer kernels, by which CVEs name files.
var moves = [][2]string{{"fs/smb/client/", "fs/cifs/"}, {"fs/smb/server/", "fs/ksmbd/"}, {"fs/smb/common/", "fs/smbfs_common/"}}

// find returns what a file is part of, and whether that is known.
func (k *Kernel) find(file string) ([]string, bool) {
	for _, name := range Earlier(file) {
		if in, ok := k.Files[name]; ok {
			return in, true
		}
	}
	return nil, false
}

// Earlier are the paths that a file may have in older kernels, its own first.
func Earlier(file string) []string {
	for _, m := range moves {
		if rest, ok := strings.CutPrefix(file, m[0]); ok {
			return []string{file, m[1] + rest}
		}
	}
	return []string{file}
}

// place is where a kernel has the code of a CVE.
type place struct {
	in      []string // Vmlinux alone, or modules, sorted; none if it is not compiled
	assumed string   // why that is not certain; "" if it is
}

// place finds the code that the fix of a CVE changes. What is not known counts as Vmlinux.
func (k *Kernel) place(files []string) place {
	if k == nil {
		return place{[]string{Vmlinux}, "nobody has looked at what this kernel is made of"}
	}
	code := slices.DeleteFunc(slices.Clone(files), idle)
	if len(code) == 0 && len(files) == 0 {
		return place{[]string{Vmlinux}, "its record names no file"}
	}
	var out place
	for _, file := range code {
		in, known := k.find(file)
		switch {
		case known || foreign(file) || k.beside(file, code):
		case path.Ext(file) == ".c" || path.Ext(file) == ".h" || path.Ext(file) == ".S":
			return place{[]string{Vmlinux}, "this kernel has no " + file + ": the fault may be elsewhere in it"}
		default:
			return place{[]string{Vmlinux}, "the fix changes " + file + ", and nobody knows what that does to this kernel"}
		}
		out.in = append(out.in, in...)
	}
	slices.Sort(out.in)
	if out.in = slices.Compact(out.in); slices.Contains(out.in, Vmlinux) {
		out.in = []string{Vmlinux}
	}
	return out
}

// beside says that a file which this kernel does not have stands, in newer ones, beside another that the
// fix changes and this kernel has: what became of it later was part of the same.
func (k *Kernel) beside(file string, code []string) bool {
	return slices.ContainsFunc(code, func(other string) bool {
		_, known := k.find(other)
		return known && path.Dir(other) == path.Dir(file)
	})
}

// idle says that no code of the kernel is made from a file. What configures the kernel's
// build is not among these: it may change anything.
func idle(file string) bool {
	top, _, _ := strings.Cut(file, "/")
	switch top {
	case "Documentation", "tools", "samples", "LICENSES", "MAINTAINERS":
		return true
	}
	return path.Ext(file) == ".rst" || path.Ext(file) == ".dts" || path.Ext(file) == ".dtsi"
}

// foreign says that a file is for processors that afloat's kernels do not run on.
func foreign(file string) bool {
	rest, ok := strings.CutPrefix(file, "arch/")
	return strings.HasPrefix(file, "drivers/s390/") || ok && strings.Contains(rest, "/") && !strings.HasPrefix(rest, "x86/") && !strings.HasPrefix(rest, "um/")
}
