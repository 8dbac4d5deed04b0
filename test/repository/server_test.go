package repository

import (
	"go/ast"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// serverViolations returns the boundaries within the server that a source file crosses.
func serverViolations(source string, file *ast.File) (found []string) {
	dir := path.Dir(source)
	for _, spec := range file.Imports {
		imported, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
		if imported == module+"internal/server" && within(dir, []string{"server"}) && !within(dir, []string{"server/web"}) {
			found = append(found, "is a subsystem, but imports the event loop")
		}
	}
	wordsAlerts := within(dir, []string{"server/attention", "server/standing"})
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.SelectorExpr:
			if within(dir, readers) && isWriterHandle(n) {
				found = append(found, "only reads, but uses "+n.Sel.Name)
			}
		case *ast.CompositeLit:
			if within(dir, []string{"server"}) && !wordsAlerts && isAlert(n) {
				found = append(found, "makes an alert outside package attention")
			}
		}
	}
	return found
}

func lastName(x ast.Expr) string {
	switch x := x.(type) {
	case *ast.Ident:
		return x.Name
	case *ast.SelectorExpr:
		return x.Sel.Name
	}
	return ""
}

// isWriterHandle keeps the writers' handles out of readers altogether. TestReadersChangeNothing finds the writes themselves.
func isWriterHandle(n *ast.SelectorExpr) bool {
	return slices.Contains([]string{"loop.Writer", "loop.Editor", "contact.Roster"}, lastName(n.X)+"."+n.Sel.Name)
}

func isAlert(n *ast.CompositeLit) bool {
	of := n.Type
	if list, isList := of.(*ast.ArrayType); isList {
		untyped := func(x ast.Expr) bool { lit, ok := x.(*ast.CompositeLit); return ok && lit.Type == nil }
		if !slices.ContainsFunc(n.Elts, untyped) {
			return false
		}
		of = list.Elt
	}
	name, qualified := of.(*ast.SelectorExpr)
	return qualified && lastName(name.X) == "api" && name.Sel.Name == "Alert" && len(n.Elts) > 0
}

func TestServerBoundaries(t *testing.T) {
	for _, name := range sources(t, ".") {
		for _, v := range serverViolations(name, parse(t, name, nil)) {
			t.Errorf("%s %s", name, v)
		}
	}
}

func TestServerBoundariesCatchViolations(t *testing.T) {
	for _, c := range []struct{ file, code, want string }{
		{"server/identity/x.go", `import "` + module + `internal/server"`, "imports the event loop"},
		{"server/query/x.go", `var w loop.Writer`, "uses Writer"},
		{"server/web/httpapi/x.go", `var _ = []api.Alert{{Code: "x"}}`, "makes an alert"},
	} {
		if got := serverViolations(c.file, parse(t, "x.go", []byte("package x; "+c.code))); len(got) != 1 || !strings.Contains(got[0], c.want) {
			t.Errorf("%s with %s: got %q, want %q", c.file, c.code, got, c.want)
		}
	}
}
