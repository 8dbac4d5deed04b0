package repository

import (
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// documentedLimit matches a number on the page and the comment that names its constants.
var documentedLimit = regexp.MustCompile(`\| ([0-9,]+) ?(\w*) <!-- ([^>]+) -->`)

var limitUnits = map[string]int64{
	"": 1, "bytes": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "hours": int64(time.Hour), "days": int64(24 * time.Hour),
}

// TestLimitsPage checks each number on the page against the code, and that the page has every
// limit of the packages that read users' files.
func TestLimitsPage(t *testing.T) {
	page, err := os.ReadFile("../docs/reference/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := documentedLimit.FindAllStringSubmatch(string(page), -1)
	if comments := strings.Count(string(page), "<!--"); len(rows) != comments {
		t.Errorf("%d of %d limits can be read", len(rows), comments)
	}
	consts := constants{}
	listed := map[string]bool{}
	for _, row := range rows {
		number, err := strconv.ParseInt(strings.ReplaceAll(row[1], ",", ""), 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		for name := range strings.FieldsSeq(row[3]) {
			listed[name] = true
			pkg, ident, _ := strings.Cut(name, ".")
			if got, ok := constant.Int64Val(consts.value(t, pkg, ast.NewIdent(ident))); !ok || got != number*limitUnits[row[2]] {
				t.Errorf("the page says %s %s, but %s is %d", row[1], row[2], name, got)
			}
		}
	}
	for _, pkg := range []string{"input", "syntax", "policy"} {
		for ident := range consts.of(t, pkg) {
			if strings.HasPrefix(strings.ToLower(ident), "max") && !listed[pkg+"."+ident] {
				t.Errorf("the page lacks %s.%s", pkg, ident)
			}
		}
	}
}

// constants holds the constant declarations of packages. They are read from source because most
// limits are not exported.
type constants map[string]map[string]ast.Expr

func (c constants) of(t *testing.T, pkg string) map[string]ast.Expr {
	t.Helper()
	if c[pkg] != nil {
		return c[pkg]
	}
	c[pkg] = map[string]ast.Expr{}
	for _, path := range append(sources(t, "."), sources(t, "../api")...) {
		if filepath.Base(filepath.Dir(path)) != pkg {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			if gen, ok := decl.(*ast.GenDecl); ok && gen.Tok == token.CONST {
				for _, spec := range gen.Specs {
					values := spec.(*ast.ValueSpec)
					for i, value := range values.Values {
						c[pkg][values.Names[i].Name] = value
					}
				}
			}
		}
	}
	return c[pkg]
}

func (c constants) value(t *testing.T, pkg string, expr ast.Expr) constant.Value {
	t.Helper()
	switch e := expr.(type) {
	case *ast.BasicLit:
		return constant.MakeFromLiteral(e.Value, e.Kind, 0)
	case *ast.Ident:
		if declared := c.of(t, pkg)[e.Name]; declared != nil {
			return c.value(t, pkg, declared)
		}
	case *ast.SelectorExpr:
		other := e.X.(*ast.Ident).Name
		if other == "time" && e.Sel.Name == "Hour" {
			return constant.MakeInt64(int64(time.Hour))
		}
		return c.value(t, other, e.Sel)
	case *ast.BinaryExpr:
		x, y := c.value(t, pkg, e.X), c.value(t, pkg, e.Y)
		if bits, _ := constant.Uint64Val(y); e.Op == token.SHL {
			return constant.Shift(x, e.Op, uint(bits))
		}
		return constant.BinaryOp(x, e.Op, y)
	}
	t.Fatalf("cannot evaluate the constant %v of package %s", expr, pkg)
	return nil
}
