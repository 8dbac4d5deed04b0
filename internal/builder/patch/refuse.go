package patch

import (
	"path"
	"strings"
)

// Refusal says why a touched file cannot be live patched, for people to act on.
type Refusal struct {
	Path string `json:"path"`
	Why  string `json:"why"`
	Hint string `json:"hint"`
	When When   `json:"-"`
}

// When says for which files a refusal stands, as their names do not tell.
type When int

const (
	Always    When = iota
	IfBuilt        // only if the kernel is built from the file
	IfUnbuilt      // only if nothing that the kernel is built from includes it
)

// Sources sorts the touched files without a compiler. What the kernel is built from,
// only its include graph knows: sources and headers may turn out to have no part in it.
type Sources struct {
	Compile  []string // C sources
	Headers  []string // headers, assembly, linker scripts and new C files
	Ignored  []string // files that have no effect on the running kernel
	Refusals []Refusal
}

const rebootHint = "fix it with a new kernel and a reboot"

// Sort sorts the result's files.
func (r *Result) Sort() Sources {
	var s Sources
	for _, p := range r.Paths() {
		gone, added := r.Files[p] == nil, r.New[p]
		why, hint := refuse(p)
		switch {
		case idle(p), outside(p) && (gone || added), r.Prose[p]:
			s.Ignored = append(s.Ignored, p)
		case why != "":
			when := Always
			if isLibrary(p) { // its tests may not be built
				when = IfBuilt
			}
			s.Refusals = append(s.Refusals, Refusal{p, why, hint, when})
		case gone && path.Ext(p) != ".h": // what includes a header tells whether it is missed
			s.Refusals = append(s.Refusals, Refusal{p, "the patch deletes the file", "leave the file in place; change what calls it", IfBuilt})
		case path.Ext(p) != ".c":
			s.Headers = append(s.Headers, p)
		case added:
			s.Headers = append(s.Headers, p)
			s.Refusals = append(s.Refusals, Refusal{p, "the patch adds a source file, which the kernel's build does not know, and no other includes",
				"put the new functions into a file that the patch changes", IfUnbuilt})
		default:
			s.Compile = append(s.Compile, p)
		}
	}
	return s
}

func isSource(p string) bool {
	return path.Ext(p) == ".c" || path.Ext(p) == ".h" || path.Ext(p) == ".S"
}

func isLibrary(p string) bool { return path.Dir(p) == "lib" && path.Ext(p) == ".c" }

// idle files have no part in the running kernel, whatever is in them.
func idle(p string) bool { return ignored(p) || outside(p) && !isSource(p) }

// ignored files are no part of the kernel that runs.
func ignored(p string) bool {
	for _, dir := range []string{"Documentation/", "LICENSES/", "samples/", "debian/", "arch/x86/configs/", "scripts/coccinelle/"} {
		if strings.HasPrefix(p, dir) {
			return true
		}
	}
	switch path.Base(p) {
	case "MAINTAINERS", "CREDITS", ".gitignore", ".mailmap", "README", "README.txt", "TODO", "COPYING",
		"checkpatch.pl", "get_maintainer.pl", "spelling.txt": // for people who write patches
		return true
	}
	return path.Ext(p) == ".rst"
}

// outside says that a file is of another architecture, or a program that is delivered
// with the kernel. Such sources may still be included by the kernel's.
func outside(p string) bool {
	return strings.HasPrefix(p, "arch/") && strings.Count(p, "/") > 1 && !strings.HasPrefix(p, "arch/x86/") ||
		strings.HasPrefix(p, "tools/") && !strings.HasPrefix(p, "tools/objtool/")
}

// refuse names what no live patch can replace, by path; "" if nothing speaks against it.
func refuse(p string) (why, hint string) {
	for _, place := range []struct{ prefix, why string }{
		{"tools/objtool/", "it changes a build tool, not the kernel"},
		{"scripts/", "it changes how the kernel is built"},
		{"usr/", "the built-in initramfs has been used already"},
		{"certs/", "built-in certificates are data that exists already"},
	} {
		if strings.HasPrefix(p, place.prefix) {
			return place.why, rebootHint
		}
	}
	switch {
	case isLibrary(p):
		return "library code is built without entry hooks", "change the functions that call it instead"
	case describesBuild(p):
		return "it changes what the kernel is built from", "leave it out of the live patch if the C code does not need it"
	case path.Ext(p) == ".rs":
		return "it is written in Rust, and live patches are made of C code only", rebootHint
	case !isSource(p):
		return "it is neither C source nor a header", rebootHint
	}
	return "", ""
}
