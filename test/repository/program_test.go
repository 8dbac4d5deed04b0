package repository

import (
	"bytes"
	"cmp"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/ssa"
)

// program is some of this module's packages in SSA form. Other modules and the standard library come
// from the compiler's export data, so their functions have no bodies.
type program struct {
	*ssa.Program
	sources map[string][]string // file names, by import path
	checked map[string]*types.Package
	outside types.Importer
	// methods are those of the module's types, by name.
	methods map[string][]*types.Func
	refers  map[types.Type]bool // see canRefer
}

type listedPackage struct {
	ImportPath, Dir, Export string
	GoFiles, Imports        []string
}

func goList(t *testing.T, args ...string) (all []listedPackage) {
	t.Helper()
	cmd := exec.Command("go", append([]string{"list", "-deps"}, args...)...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	for dec := json.NewDecoder(bytes.NewReader(out)); err == nil && dec.More(); {
		var p listedPackage
		err = dec.Decode(&p)
		all = append(all, p)
	}
	if err != nil {
		t.Fatalf("go list %v: %v", args, err)
	}
	return all
}

// loadProgram loads the packages that match some patterns, and their imports. It compiles none of this module.
func loadProgram(t *testing.T, patterns ...string) *program {
	t.Helper()
	p := &program{Program: ssa.NewProgram(token.NewFileSet(), ssa.InstantiateGenerics),
		sources: map[string][]string{}, checked: map[string]*types.Package{}, methods: map[string][]*types.Func{}, refers: map[types.Type]bool{}}
	exports := map[string]string{}
	for _, listed := range goList(t, append([]string{"-json=ImportPath,Dir,GoFiles,Imports"}, patterns...)...) {
		if !strings.HasPrefix(listed.ImportPath, module) {
			continue
		}
		for _, name := range listed.GoFiles {
			p.sources[listed.ImportPath] = append(p.sources[listed.ImportPath], filepath.Join(listed.Dir, name))
		}
		for _, imported := range listed.Imports {
			if !strings.HasPrefix(imported, module) {
				exports[imported] = ""
			}
		}
	}
	for _, listed := range goList(t, append([]string{"-export", "-json=ImportPath,Export"}, slices.Sorted(maps.Keys(exports))...)...) {
		exports[listed.ImportPath] = listed.Export
	}
	p.outside = importer.ForCompiler(p.Fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	for _, path := range slices.Sorted(maps.Keys(p.sources)) {
		if _, err := p.Import(path); err != nil {
			t.Fatal(err)
		}
	}
	p.Build()
	return p
}

// Import implements types.Importer.
func (p *program) Import(path string) (*types.Package, error) {
	if pkg := p.checked[path]; pkg != nil {
		return pkg, nil
	}
	if p.sources[path] != nil {
		return p.check(path)
	}
	pkg, err := p.outside.Import(path)
	if err == nil {
		p.checked[path] = pkg
		p.CreatePackage(pkg, nil, nil, true)
	}
	return pkg, err
}

func (p *program) check(path string) (*types.Package, error) {
	var files []*ast.File
	for _, name := range p.sources[path] {
		file, err := parser.ParseFile(p.Fset, name, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{},
		Implicits: map[ast.Node]types.Object{}, Instances: map[*ast.Ident]types.Instance{}, Scopes: map[ast.Node]*types.Scope{},
		Selections: map[*ast.SelectorExpr]*types.Selection{}, FileVersions: map[*ast.File]string{}}
	pkg, err := (&types.Config{Importer: p}).Check(path, p.Fset, files, info)
	if err != nil {
		return nil, err
	}
	p.checked[path] = pkg
	p.CreatePackage(pkg, files, info, true)
	for _, name := range pkg.Scope().Names() {
		named, isNamed := pkg.Scope().Lookup(name).Type().(*types.Named)
		if isNamed && named.Obj().Name() == name {
			for method := range named.Methods() {
				p.methods[method.Name()] = append(p.methods[method.Name()], method)
			}
		}
	}
	return pkg, nil
}

// functions returns the module's functions and methods, without function literals, in the order of their names.
func (p *program) functions() (all []*ssa.Function) {
	for path := range p.sources {
		for _, member := range p.ImportedPackage(path).Members {
			if fn, ok := member.(*ssa.Function); ok {
				all = append(all, fn)
			}
		}
	}
	for _, methods := range p.methods {
		for _, method := range methods {
			all = append(all, p.FuncValue(method))
		}
	}
	slices.SortFunc(all, func(a, b *ssa.Function) int { return cmp.Compare(a.String(), b.String()) })
	return all
}

// implementations returns the methods that a call through one of the module's interfaces may run.
func (p *program) implementations(call *ssa.CallCommon) (all []*ssa.Function) {
	declaredHere := call.Method.Pkg() != nil && p.sources[call.Method.Pkg().Path()] != nil
	if !declaredHere {
		return nil
	}
	for _, method := range p.methods[call.Method.Name()] {
		receiver := method.Signature().Recv().Type()
		wanted := call.Value.Type().Underlying().(*types.Interface)
		if types.Implements(receiver, wanted) || types.Implements(types.NewPointer(receiver), wanted) {
			all = append(all, p.FuncValue(method))
		}
	}
	return all
}

// shortName drops the module's path from a qualified name.
func shortName(name string) string { return strings.ReplaceAll(name, module+"internal/", "") }

// packageOf returns the package that declares a function, or what it wraps or instantiates.
func packageOf(fn *ssa.Function) string {
	for fn.Parent() != nil {
		fn = fn.Parent()
	}
	if fn.Object() != nil && fn.Object().Pkg() != nil {
		return shortName(fn.Object().Pkg().Path())
	}
	if fn.Pkg != nil {
		return shortName(fn.Pkg.Pkg.Path())
	}
	return ""
}

// nameOf returns a function's short name, without type arguments.
func nameOf(fn *ssa.Function) string { return shortName(cmp.Or(fn.Origin(), fn).String()) }

// canRefer reports whether a value of a type can hold a reference to memory that may change.
func (p *program) canRefer(t types.Type) bool {
	refers, known := p.refers[t]
	if known {
		return refers
	}
	switch under := t.Underlying().(type) {
	case *types.Basic:
	case *types.Array:
		refers = p.canRefer(under.Elem())
	case *types.Struct:
		refers = t.String() != "time.Time" && slices.ContainsFunc(slices.Collect(under.Fields()), func(v *types.Var) bool { return p.canRefer(v.Type()) })
	default:
		refers = true
	}
	p.refers[t] = refers
	return refers
}
