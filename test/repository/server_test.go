package repository

import (
	"go/ast"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// readers answer operators, and must change nothing.
var readers = []string{"server/query", "server/preview", "server/view", "server/standing", "server/attention", "engine/explain"}

// writes are the names through which the fleet or its index can be changed.
var writes = []string{
	"Writer", "Editor", "Roster", // handles
	"Apply", "TakeChanges", "TakeNews", "Enrol", "Forget", "Depart", "Purge", "Compact", "ReportOf", "Vouch", "Listen", "SetShared", "SetFeeds", "Learn", "DropBundle",
	"Decide", "DecideIsolated", "Prepare", "Reset",
}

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
			if within(dir, readers) && writesFleet(n) {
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

// writesFleet goes by names: the engine's values are called s, v, State, Inventory, View or Index.
func writesFleet(n *ast.SelectorExpr) bool {
	of := lastName(n.X)
	updatesIndex := slices.Contains([]string{"At", "Step"}, n.Sel.Name) && slices.Contains([]string{"v", "View", "Index"}, of)
	ofFleet := slices.Contains([]string{"loop", "contact", "control", "s", "v", "State", "Inventory", "View", "Index"}, of)
	return updatesIndex || ofFleet && slices.Contains(writes, n.Sel.Name)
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
		{"server/query/x.go", `var _ = f.Inventory.Forget`, "uses Forget"},
		{"engine/explain/x.go", `var _ = v.At(s, now)`, "uses At"},
		{"server/web/httpapi/x.go", `var _ = []api.Alert{{Code: "x"}}`, "makes an alert"},
	} {
		if got := serverViolations(c.file, parse(t, "x.go", []byte("package x; "+c.code))); len(got) != 1 || !strings.Contains(got[0], c.want) {
			t.Errorf("%s with %s: got %q, want %q", c.file, c.code, got, c.want)
		}
	}
}
