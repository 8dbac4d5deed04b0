package repository

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Go orders the calls in a statement, but not the reads of variables between them. So the x of
// "return x, decode(&x)" may be the old value or the new one.
func TestNoStatementReadsWhatItsCallChanges(t *testing.T) {
	fset, files := token.NewFileSet(), 0
	for _, root := range []string{".", "../api", "../cmd", "../examples", "../test", "../tools"} {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.Contains(path, "testdata") {
				return err
			}
			file, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			files++
			for _, read := range unorderedReads(file) {
				t.Errorf("%s: %s is read in the same statement as a call that changes it; use two statements", fset.Position(read.Pos()), types.ExprString(read))
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if files < 100 {
		t.Errorf("checked only %d files", files)
	}
}

func TestUnorderedReadsAreFound(t *testing.T) {
	for body, want := range map[string]int{
		"return x, f(func() { x = 1 })":           1,
		"return x, f(func() { x.n++ })":           1,
		"return x, decode(&x)":                    1,
		"return x.a, wrap(decode(&x))":            1,
		"y := T{A: x, B: f(func() { x++ })}":      1,
		"var x T; return x, x.fill()":             1,
		"x := T{}; return x.a, x.fill()":          1,
		"x := &T{}; return x, x.fill()":           0,
		"var x T; return x, x.check()":            0,
		"g(x, decode(&x))":                        1,
		"return decode(&x), g(x)":                 1,
		"f(func() { return x, decode(&x) })":      1,
		"add := func() { x++ }; return x, f(add)": 1,
		"add := func() { x++ }; return x, add()":  1,
		"err := decode(&x); return x, err":        0,
		"return &x, decode(&x)":                   0,
		"return x.a, decode(&x.b)":                0,
		"return g(x), decode(&x)":                 0,
		"return decode(&x) == nil && x > 0":       0,
		"return f(x, func() { x = 1 })":           0,
		"return x, f(func() { x := 1; x++ })":     0,
		"return x, f(func(x int) { x = 1 })":      0,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; func (*T) fill(); func (T) check(); func _() {"+body+"}", parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(unorderedReads(file)); got != want {
			t.Errorf("%s: found %d, want %d", body, got, want)
		}
	}
}

// unorderedReads returns the variables that are read beside a call that changes them. It goes by
// names, so it does not see changes through a stored pointer, or by a method of another file.
func unorderedReads(file *ast.File) (found []ast.Expr) {
	pointerMethods := map[string]bool{}
	for _, decl := range file.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok && f.Recv != nil {
			if receiver, ok := f.Recv.List[0].Type.(*ast.StarExpr); ok && variable(receiver.X) != "" {
				pointerMethods[variable(receiver.X)+"."+f.Name.Name] = true
			}
		}
	}
	for _, decl := range file.Decls {
		c := orderCheck{closures: map[string][]string{}, types: map[string]string{}, pointerMethods: pointerMethods}
		ast.Inspect(decl, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.AssignStmt:
				switch value := n.Rhs[0].(type) {
				case *ast.FuncLit:
					c.closures[variable(n.Lhs[0])] = assignedBy(value)
				case *ast.CompositeLit:
					c.types[variable(n.Lhs[0])] = variable(value.Type)
				}
				found = append(found, c.conflicts(n.Rhs...)...)
			case *ast.Field:
				c.declare(n.Names, n.Type)
			case *ast.ValueSpec:
				c.declare(n.Names, n.Type)
				found = append(found, c.conflicts(n.Values...)...)
			case *ast.ReturnStmt:
				found = append(found, c.conflicts(n.Results...)...)
			case *ast.CallExpr:
				found = append(found, c.conflicts(n.Args...)...)
			case *ast.CompositeLit:
				found = append(found, orderCheck{closures: c.closures, readOnlyPointers: true}.conflicts(n.Elts...)...)
			case *ast.BinaryExpr:
				if n.Op != token.LAND && n.Op != token.LOR {
					found = append(found, c.conflicts(n.X, n.Y)...)
				}
			}
			return true
		})
	}
	return found
}

type orderCheck struct {
	closures       map[string][]string // what each named function literal assigns
	types          map[string]string   // of variables
	pointerMethods map[string]bool     // as "Type.method"
	// readOnlyPointers is set in a composite literal, where calls take an address to avoid a copy.
	readOnlyPointers bool
}

func (c orderCheck) declare(names []*ast.Ident, of ast.Expr) {
	for _, name := range names {
		c.types[name.Name] = variable(of)
	}
}

// receiver returns the variable whose address the method e takes, or "".
func (c orderCheck) receiver(e ast.Expr) string {
	if method, ok := e.(*ast.SelectorExpr); ok && c.pointerMethods[c.types[variable(method.X)]+"."+method.Sel.Name] {
		return variable(method.X)
	}
	return ""
}

// conflicts returns the reads in one operand of what a call in another one changes.
func (c orderCheck) conflicts(operands ...ast.Expr) (found []ast.Expr) {
	if len(operands) < 2 {
		return nil
	}
	for i, writer := range operands {
		changed := c.changedBy(writer)
		for j, reader := range operands {
			if i != j && len(changed) > 0 {
				found = append(found, c.reads(reader, changed, j < i)...)
			}
		}
	}
	return found
}

// changedBy returns the variables that the calls in e get by address, or assign in a function literal.
func (c orderCheck) changedBy(e ast.Expr) (changed []string) {
	ast.Inspect(e, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok {
			for _, arg := range append([]ast.Expr{call.Fun}, call.Args...) {
				switch arg := arg.(type) {
				case *ast.UnaryExpr:
					if name := variable(arg.X); arg.Op == token.AND && name != "" && !c.readOnlyPointers {
						changed = append(changed, name)
					}
				case *ast.SelectorExpr:
					if name := c.receiver(arg); name != "" {
						changed = append(changed, name)
					}
				case *ast.FuncLit:
					changed = append(changed, assignedBy(arg)...)
				case *ast.Ident:
					changed = append(changed, c.closures[arg.Name]...)
				}
			}
		}
		_, deferred := n.(*ast.FuncLit)
		return !deferred
	})
	return changed
}

// assignedBy returns the outer variables that a function literal assigns or takes the address of.
func assignedBy(f *ast.FuncLit) []string {
	var assigned []string
	local := map[string]bool{"": true, "_": true}
	declare := func(names []*ast.Ident) {
		for _, name := range names {
			local[name.Name] = true
		}
	}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Field:
			declare(n.Names)
		case *ast.ValueSpec:
			declare(n.Names)
		case *ast.RangeStmt:
			local[variable(n.Key)], local[variable(n.Value)] = true, true
		case *ast.IncDecStmt:
			assigned = append(assigned, variable(n.X))
		case *ast.UnaryExpr:
			if n.Op == token.AND {
				assigned = append(assigned, variable(n.X))
			}
		case *ast.AssignStmt:
			for _, left := range n.Lhs {
				if assigned = append(assigned, variable(left)); n.Tok == token.DEFINE {
					local[variable(left)] = true
				}
			}
		}
		return true
	})
	return slices.DeleteFunc(assigned, func(name string) bool {
		root, _, _ := strings.Cut(name, ".")
		return local[root]
	})
}

// reads returns where e reads one of the variables. If e comes first, its calls precede the change.
func (c orderCheck) reads(e ast.Expr, variables []string, first bool) (found []ast.Expr) {
	ast.Inspect(e, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncLit:
			return false
		case *ast.CallExpr:
			return !first
		case *ast.UnaryExpr:
			return n.Op != token.AND || variable(n.X) == ""
		case *ast.KeyValueExpr:
			found = append(found, c.reads(n.Value, variables, first)...)
			return false
		case ast.Expr:
			if c.receiver(n) != "" {
				return false
			}
			name := variable(n)
			if name != "" && slices.ContainsFunc(variables, func(v string) bool { return strings.HasPrefix(name+".", v+".") || strings.HasPrefix(v, name+".") }) {
				found = append(found, n)
			}
			return name == ""
		}
		return true
	})
	return found
}

// variable returns the name of a variable or of its field, such as "a.b", or "" for another expression.
func variable(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		if owner := variable(e.X); owner != "" {
			return owner + "." + e.Sel.Name
		}
	}
	return ""
}
