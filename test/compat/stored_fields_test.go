package compat

import (
	"archive/tar"
	"bytes"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"maps"
	"os/exec"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// TestNewStoredFieldsHaveFixtures requires a fixture for each struct whose JSON fields the last release has
// added or changed: one object in testdata must have them all. not-stored.txt lists the structs that need none.
func TestNewStoredFieldsHaveFixtures(t *testing.T) {
	last, previous := releases[len(releases)-1], releases[len(releases)-2]
	structs, earlier := jsonStructs(t, last), slices.Collect(maps.Values(jsonStructs(t, previous)))
	maps.DeleteFunc(structs, func(_ string, fields []string) bool {
		return slices.ContainsFunc(earlier, func(before []string) bool { return slices.Equal(before, fields) })
	})
	for _, name := range notStored(t, last) {
		if structs[name] == nil {
			t.Errorf("not-stored.txt lists %s, which %s has not changed", name, last)
		}
		delete(structs, name)
	}

	objects := fixtureObjects(t)
	for _, name := range slices.Sorted(maps.Keys(structs)) {
		if lacking := objects.lack(structs[name]); len(lacking) > 0 {
			t.Errorf("no fixture has all fields of %s in %s (the nearest lacks %s)", name, last, strings.Join(lacking, ", "))
		}
	}

	// Control: a name that occurs only in other formats does not count for the agent's journal.
	if lacking := objects.lack([]string{"kind", "boot", "uptime_ns", "nkey"}); !slices.Equal(lacking, []string{"nkey"}) {
		t.Errorf("a journal record with one more field lacks %q, want that field", lacking)
	}
}

// notStored returns the structs that a release uses only for output, for other programs' data or for a cache.
func notStored(t *testing.T, release string) (names []string) {
	t.Helper()
	for line := range strings.Lines(string(fixture(t, "interface-"+release+"/not-stored.txt"))) {
		text, _, _ := strings.Cut(line, "#")
		names = append(names, strings.Fields(text)...)
	}
	return names
}

// jsonStructs returns the sorted JSON field names of a release's structs, by "DIRECTORY.TYPE" below internal/.
func jsonStructs(t *testing.T, release string) map[string][]string {
	t.Helper()
	sources, err := exec.CommandContext(t.Context(), "git", "-C", "../..", "archive", release+":internal").Output()
	if err != nil {
		skip(t, "read the source of "+release+": "+err.Error())
	}
	structs := map[string][]string{}
	archive := tar.NewReader(bytes.NewReader(sources))
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return structs
		}
		check(t, err)
		source, err := io.ReadAll(archive)
		check(t, err)
		if !isProductCode(header.Name) || !bytes.Contains(source, []byte(`json:"`)) {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), header.Name, source, parser.SkipObjectResolution)
		check(t, err)
		for node := range ast.Preorder(file) {
			if spec, ok := node.(*ast.TypeSpec); ok {
				structs[path.Dir(header.Name)+"."+spec.Name.Name] = jsonFields(spec.Type)
			}
		}
	}
}

func isProductCode(name string) bool {
	forTests := strings.HasSuffix(name, "_test.go") || strings.Contains(name, "/testdata/")
	return strings.HasSuffix(name, ".go") && !forTests
}

// jsonFields returns the sorted names in the JSON tags of a struct, or nil for any other type.
func jsonFields(typ ast.Expr) (names []string) {
	declared, ok := typ.(*ast.StructType)
	if !ok {
		return nil
	}
	for _, field := range declared.Fields.List {
		if field.Tag == nil {
			continue
		}
		name, _, _ := strings.Cut(reflect.StructTag(strings.Trim(field.Tag.Value, "`")).Get("json"), ",")
		if name != "" && name != "-" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
