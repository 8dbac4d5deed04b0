package kbuild

import (
	"os"
	"path"
	"path/filepath"
	"slices"
)

// finders lists the files whose includes may lead to an added file, in place of another of
// its name: from their own folder, or from one that the compiler searches.
func (b *Builder) finders(x *Index, up users, added map[string]bool) ([]string, error) {
	if len(added) == 0 {
		return nil, nil
	}
	byBase := map[string][]string{}
	for f := range added {
		byBase[path.Base(f)] = append(byBase[path.Base(f)], f)
	}
	roots, _ := searchFolders(x)
	found := map[string]bool{}
	for f, by := range up {
		for _, includer := range by {
			if byBase[path.Base(f)] == nil || found[includer] {
				continue
			}
			text, err := os.ReadFile(filepath.Join(b.Kit.Source(), includer))
			if err != nil {
				return nil, err
			}
			found[includer] = finds(includeNames(text), append(slices.Clip(roots), path.Dir(includer)), byBase[path.Base(f)])
		}
	}
	return slices.DeleteFunc(sortedKeys(found), func(f string) bool { return !found[f] }), nil
}

// finds says that an include leads from one of the folders to one of the files. Where no
// include names them, a macro does, and that may lead anywhere.
func finds(includes, folders, files []string) bool {
	named := false
	for _, name := range includes {
		if path.Base(name) != path.Base(files[0]) {
			continue
		}
		named = true
		if slices.ContainsFunc(folders, func(d string) bool { return slices.Contains(files, path.Join(d, name)) }) {
			return true
		}
	}
	return !named
}
