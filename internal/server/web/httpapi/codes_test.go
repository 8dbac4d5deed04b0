package httpapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/server/store"
)

func TestErrorResponsesHaveCodes(t *testing.T) {
	for _, tt := range []struct {
		err    error
		status int
		code   reason.Code
	}{
		{BadRequest(errors.New("no JSON")), http.StatusBadRequest, reason.InvalidRequest},
		{BadRequest(ErrTooLarge), http.StatusBadRequest, reason.RequestTooLarge},
		{BadRequest(&http.MaxBytesError{Limit: 1}), http.StatusBadRequest, reason.RequestTooLarge},
		{fmt.Errorf("wrapped: %w", problem.RefuseAs(reason.FleetStopped, "", "stopped")), http.StatusForbidden, reason.FleetStopped},
		{store.ErrDeposed, http.StatusBadGateway, reason.NoLeader},
		{store.ErrNotFound, http.StatusNotFound, reason.NotFound},
		{errors.New("disk full"), http.StatusInternalServerError, reason.InternalError},
	} {
		w := httptest.NewRecorder()
		Respond(w, slog.New(slog.DiscardHandler), nil, tt.err)
		var got api.ErrorResponse
		if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || w.Code != tt.status || got.Code != string(tt.code) {
			t.Errorf("%v: status %d, body %s; want %d, %s", tt.err, w.Code, w.Body, tt.status, tt.code)
		}
	}
}

// TestNoRefusalWithoutCode reads the source of everything that can refuse a request to the server.
func TestNoRefusalWithoutCode(t *testing.T) {
	for _, dir := range []string{"../../../server", "../../../engine"} {
		err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if err == nil && strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
				for _, at := range uncoded(t, path, nil) {
					t.Errorf("%s: refusal without a code from package reason", at)
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestUncodedRefusalsAreFound(t *testing.T) {
	for expr, want := range map[string]int{
		`&RefusedError{Reason: "no"}`:                              1,
		`&server.RefusedError{Code: "made-up"}`:                    1,
		`api.ErrorResponse{Error: "no"}`:                           1,
		`problem.Refuse("no")`:                                     1,
		`problem.RefuseAs("", "", "no")`:                           1,
		`refuse("", "", "no")`:                                     1,
		`httpapi.Fail(w, 400, "", "no", "")`:                       1,
		`&server.RefusedError{Code: reason.NotFound}`:              0,
		`httpapi.Fail(w, 400, reason.InvalidRequest, "no", "")`:    0,
		`problem.RefuseAs(reason.InvalidRequest, "", "no: %v", e)`: 0,
	} {
		if got := uncoded(t, "x.go", "package x; var _ = "+expr); len(got) != want {
			t.Errorf("%s: found %v, want %d", expr, got, want)
		}
	}
}

// uncoded returns where a file builds a refusal whose code is missing or is a literal. Codes that
// are not literals come from package reason, and so are documented.
func uncoded(t *testing.T, name string, src any) (found []token.Position) {
	t.Helper()
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, name, src, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	codeArgument := map[string]int{"RefuseAs": 0, "refuse": 0, "Fail": 2}
	ast.Inspect(file, func(n ast.Node) bool {
		missing := false
		switch n := n.(type) {
		case *ast.CompositeLit:
			_, typ := names(n.Type)
			missing = (typ == "RefusedError" || typ == "ErrorResponse") && !slices.ContainsFunc(n.Elts, setsCode)
		case *ast.CallExpr:
			pkg, fn := names(n.Fun)
			i, coded := codeArgument[fn]
			coded = coded && slices.Contains([]string{"", "problem", "httpapi"}, pkg) && i < len(n.Args)
			missing = pkg == "problem" && fn == "Refuse" || coded && isLiteral(n.Args[i])
		}
		if missing {
			found = append(found, set.Position(n.Pos()))
		}
		return true
	})
	return found
}

func setsCode(field ast.Expr) bool {
	pair, ok := field.(*ast.KeyValueExpr)
	if !ok {
		return false
	}
	_, key := names(pair.Key)
	return key == "Code" && !isLiteral(pair.Value)
}

func isLiteral(e ast.Expr) bool {
	_, ok := e.(*ast.BasicLit)
	return ok
}

// names splits pkg.Name, or returns a plain name.
func names(e ast.Expr) (pkg, name string) {
	switch e := e.(type) {
	case *ast.Ident:
		return "", e.Name
	case *ast.SelectorExpr:
		_, pkg = names(e.X)
		return pkg, e.Sel.Name
	}
	return "", ""
}
