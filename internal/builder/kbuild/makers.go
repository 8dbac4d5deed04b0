package kbuild

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Maker is a file that the kernel's build makes further code of, or with. What changes
// there is in objects whose sources do not include the file.
type Maker struct {
	Path    string
	Program bool   // it runs, else it is read as text, with its comments
	By      string // the Makefile that says so
}

// Makers finds those among files, given by their paths in the tree.
func (b *Builder) Makers(x *Index, files []string) ([]Maker, error) {
	if len(files) == 0 {
		return nil, nil // most patches: the Makefiles need not be read
	}
	var out []Maker
	for _, dir := range x.folders() {
		name := path.Join(dir, "Makefile")
		text, err := os.ReadFile(filepath.Join(b.Kit.Source(), name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, m := range makers(dir, string(text)) {
			if m.By = name; slices.Contains(files, m.Path) {
				out = append(out, m)
			}
		}
	}
	return out, nil
}

// folders are those that objects are built in.
func (x *Index) folders() []string {
	dirs := map[string]bool{}
	for source := range x.units {
		dirs[path.Dir(source)] = true
	}
	return sortedKeys(dirs)
}

var (
	programs = lazy.Regexp(`^(?:hostprogs|userprogs)(?:-\S+)?\s*[:+]?=\s*(.*)`)
	// A header as a prerequisite or in a variable; behind -include it is for the compiler.
	textRead = lazy.Regexp(`(-include\s+)?\$\((src|srctree)\)/([\w./-]+\.h)\b`)
)

// makers are the files that the Makefile of a folder names as such.
func makers(dir, makefile string) []Maker {
	var out []Maker
	for line := range strings.Lines(strings.ReplaceAll(makefile, "\\\n", " ")) {
		line, _, _ = strings.Cut(line, "#")
		if m := programs().FindStringSubmatch(strings.TrimSpace(line)); m != nil {
			for name := range strings.FieldsSeq(m[1]) {
				out = append(out, Maker{Path: path.Join(dir, name+".c"), Program: true})
			}
		}
		if _, of, rule := strings.Cut(line, ": "); rule {
			// Make runs at the top of the tree. What a rule reads comes first; the rest only says when to read again.
			if from := strings.Fields(of); len(from) > 0 && strings.HasPrefix(from[0], "include/") && path.Ext(from[0]) == ".h" {
				out = append(out, Maker{Path: path.Clean(from[0])})
			}
		}
		for _, m := range textRead().FindAllStringSubmatch(line, -1) {
			switch {
			case m[1] != "":
			case m[2] == "src":
				out = append(out, Maker{Path: path.Join(dir, m[3])})
			default:
				out = append(out, Maker{Path: path.Clean(m[3])})
			}
		}
	}
	return out
}
