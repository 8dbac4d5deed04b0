package api_test

import (
	"go/token"
	"os/exec"
	"reflect"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
)

func TestDependsOnlyOnTheStandardLibrary(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", ".")
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	if got, self := strings.TrimSpace(string(out)), reflect.TypeFor[api.Client]().PkgPath(); got != self {
		t.Errorf("packages outside the standard library:\n%s\nwant only %s", got, self)
	}
}

// TestOtherModulesCanNameEveryType follows the arguments and results of all operations.
func TestOtherModulesCanNameEveryType(t *testing.T) {
	client := reflect.TypeFor[*api.Client]()
	seen := map[reflect.Type]bool{client: true}
	var visit func(reflect.Type)
	visit = func(typ reflect.Type) {
		if seen[typ] || typ.PkgPath() != "" && typ.PkgPath() != client.Elem().PkgPath() {
			return
		}
		seen[typ] = true
		if typ.PkgPath() != "" && !token.IsExported(typ.Name()) {
			t.Errorf("type %s is not exported", typ)
		}
		switch typ.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Map:
			visit(typ.Elem())
		case reflect.Func:
			for in := range typ.Ins() {
				visit(in)
			}
			for out := range typ.Outs() {
				visit(out)
			}
		case reflect.Struct:
			for field := range typ.Fields() {
				if !field.IsExported() {
					t.Errorf("field %s.%s is not exported", typ, field.Name)
				}
				visit(field.Type)
			}
		}
	}
	for method := range client.Methods() {
		visit(method.Type)
	}
	if !seen[reflect.TypeFor[api.Risk]()] {
		t.Error("the search did not reach the types inside a bundle's manifest")
	}
}
