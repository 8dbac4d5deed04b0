package repository

import (
	"go/ast"
	"go/token"
	"regexp"
	"strconv"
	"testing"
)

// literalText returns the value of string literals that are joined by +.
func literalText(x ast.Expr) (text string, ok bool) {
	switch x := x.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(x.Value)
		return text, err == nil
	case *ast.BinaryExpr:
		left, leftOK := literalText(x.X)
		right, rightOK := literalText(x.Y)
		return left + right, x.Op == token.ADD && leftOK && rightOK
	}
	return "", false
}

// invalidPatterns returns the errors of the literal patterns that a file passes to lazy.Regexp.
func invalidPatterns(file *ast.File) (errs []error) {
	for node := range ast.Preorder(file) {
		call, isCall := node.(*ast.CallExpr)
		if !isCall || lastName(call.Fun) != "Regexp" || len(call.Args) != 1 {
			continue
		}
		if pattern, ok := literalText(call.Args[0]); ok {
			if _, err := regexp.Compile(pattern); err != nil {
				errs = append(errs, err)
			}
		}
	}
	return errs
}

// TestLazyPatternsCompile is needed because an invalid lazy pattern panics only at its first use.
func TestLazyPatternsCompile(t *testing.T) {
	control := parse(t, "control.go", []byte("package p\nvar a, b = lazy.Regexp(`(` + \"x\"), lazy.Regexp(`(x)`)"))
	if errs := invalidPatterns(control); len(errs) != 1 {
		t.Fatalf("the control has the errors %v, want one", errs)
	}
	for _, name := range sources(t, ".") {
		for _, err := range invalidPatterns(parse(t, name, nil)) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
