package patch

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// nowhere is the name of a file that only the other version has.
const nowhere = "/dev/null"

// splitName takes the name from a line that may have a time after it, or what else
// version control says of a file. Only before a tab may a name have spaces in it.
func splitName(text string) (name, rest string) {
	text = strings.TrimSpace(text)
	if quoted, err := strconv.QuotedPrefix(text); err == nil && quoted[0] == '"' {
		return unquote(quoted), strings.TrimSpace(text[len(quoted):])
	}
	name, rest, tab := strings.Cut(text, "\t")
	if !tab {
		name, rest, _ = strings.Cut(text, " ")
	}
	return strings.TrimSpace(name), strings.TrimSpace(rest)
}

// unquote reads a name that git put into quotes for a character in it.
func unquote(name string) string {
	if text, err := strconv.Unquote(name); err == nil {
		return text
	}
	return name
}

// gitPath finds the file that the first line of a git diff names: "a/PATH b/PATH", with
// other folders before it or, as some developers have it, none.
func gitPath(names string) string {
	for i, c := range names {
		if c != ' ' {
			continue
		}
		old, fresh := unquote(names[:i]), unquote(names[i+1:])
		shared := tail(old, fresh)
		switch {
		case old == fresh:
			return inTree(old)
		case shared != "" && strings.Count(old, "/") == strings.Count(fresh, "/"):
			return shared
		}
	}
	return ""
}

// plainPath finds the file of the kernel's tree that a plain diff means by the names of
// both versions. They were made in any two folders, such as linux.orig/ and linux/.
func plainPath(old, fresh string) (string, error) {
	switch {
	case old == nowhere:
		return inTree(fresh), nil
	case fresh == nowhere:
		return inTree(old), nil
	}
	if o, f := path.Base(old), path.Base(fresh); strings.HasPrefix(o, f) { // version.c.orig
		old = strings.TrimSuffix(old, o) + f
	} else if strings.HasPrefix(f, o) {
		fresh = strings.TrimSuffix(fresh, f) + o
	}
	shared := tail(old, fresh)
	switch o, f := inTree(old), inTree(fresh); {
	case shared != "" && strings.Count(old, "/") == strings.Count(fresh, "/"):
		if old == "a/"+shared {
			return shared, nil
		}
		return inTree(shared), nil
	case o != f && inFolder(o) && inFolder(f):
		return "", fmt.Errorf("the diff compares two different files, %s and %s", o, f)
	default:
		return f, nil
	}
}

// tail is what the paths have in common at their end, in whole steps.
func tail(a, b string) string {
	x, y := strings.Split(a, "/"), strings.Split(b, "/")
	n := 0
	for n < min(len(x), len(y)) && x[len(x)-1-n] == y[len(y)-1-n] {
		n++
	}
	return strings.Join(x[len(x)-n:], "/")
}

// absoluteTree is a folder of kernel source on somebody's machine, such as /usr/src/linux/.
var absoluteTree = lazy.Regexp(`^/(?:.*?/)?linux[^/]*/`)

// inTree leaves out up to two folders before a path of the kernel's tree. One of the
// tree's own folders is never left out: tools/ has copies of many headers.
func inTree(name string) string {
	rest := name
	if at := absoluteTree().FindString(name); at != "" {
		rest = name[len(at):]
	}
	for range 3 {
		if inFolder(rest) {
			return rest
		}
		_, after, more := strings.Cut(rest, "/")
		if !more {
			break
		}
		rest = after
	}
	for _, before := range []string{"a/", "b/"} {
		if rest, ok := strings.CutPrefix(name, before); ok {
			return rest
		}
	}
	return name
}

// inFolder says that a path begins in a folder at the top of the kernel's tree.
func inFolder(name string) bool {
	first, _, more := strings.Cut(name, "/")
	return more && slices.Contains([]string{
		"arch", "block", "certs", "crypto", "debian", "Documentation", "drivers", "fs", "include", "init", "io_uring", "ipc", "kernel",
		"lib", "LICENSES", "mm", "net", "rust", "samples", "scripts", "security", "sound", "tools", "usr", "virt",
	}, first)
}

// checkName refuses a path that would leave the tree.
func checkName(name string) error {
	if path.IsAbs(name) || slices.Contains(strings.Split(name, "/"), "..") {
		return fmt.Errorf("%q is outside the source tree", name)
	}
	return nil
}
