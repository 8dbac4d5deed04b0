package policy

import (
	"bytes"
	"cmp"
	"errors"
	"reflect"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/syntax"
)

// The log stores a policy as text, so this decoder is part of the storage format and must not
// change. It ignores a second document, reads an empty value as the default and 1.0 as 100%.
// New policies are read by readDocument, and WithWaves makes sure that the text it returns for
// storage means the same to both.

// parseStored reads the text of a stored policy.
func parseStored(data []byte) (p *Policy, err error) {
	defer func() {
		if recover() != nil { // the library panics on some malformed input
			p, err = nil, &Error{Msg: "cannot be read as YAML"}
		}
	}()
	if len(data) > MaxSize {
		return nil, &Error{Msg: "is too large"}
	}
	var d document
	if err := yaml.UnmarshalWithOptions(data, &d, yaml.Strict()); err != nil {
		if e, ok := errors.AsType[yaml.Error](err); ok {
			return nil, storedPosition(e.GetToken().Position.Line, e.GetToken().Position.Column).Errorf("%s", e.GetMessage())
		}
		return nil, err
	}
	return d.policy()
}

func storedPosition(line, column int) *syntax.Position {
	return &syntax.Position{Line: line, Column: column}
}

// UnmarshalYAML implements yaml.NodeUnmarshaler.
func (t *text) UnmarshalYAML(n ast.Node) error {
	at := n.GetToken().Position
	t.at, t.stored = storedPosition(at.Line, at.Column), true
	switch v := n.(type) {
	case *ast.StringNode:
		t.s = v.Value
	case *ast.LiteralNode:
		t.s = v.Value.Value
	case *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode:
		t.s = n.GetToken().Value
	default:
		return t.errorf("expected a single value")
	}
	return nil
}

// UnmarshalYAML implements yaml.NodeUnmarshaler.
func (v *rawValue) UnmarshalYAML(n ast.Node) error {
	if _, list := n.(*ast.SequenceNode); !list {
		return v.text.UnmarshalYAML(n)
	}
	v.at = storedPosition(n.GetToken().Position.Line, n.GetToken().Position.Column)
	return cmp.Or(yaml.NodeToValue(n, &v.items, yaml.Strict()), v.join())
}

// UnmarshalYAML implements yaml.NodeUnmarshaler.
func (w *rawWaves) UnmarshalYAML(n ast.Node) error {
	return yaml.NodeToValue(n, &w.list, yaml.Strict())
}

// marker matches directives and document markers. The reader's limits do not cover them, because
// it drops them before parsing.
var marker = lazy.Regexp(`(?m)^(%|---|\.\.\.)`)

// storable reports whether text can be stored as it is: it means want both as a new and as a
// stored policy, and is safe to print.
func storable(text []byte, want *Policy) bool {
	if bytes.ContainsFunc(text, IsControl) || marker().Match(bytes.TrimPrefix(text, []byte("---\n"))) {
		return false
	}
	if p, err := Parse(text); err != nil || !reflect.DeepEqual(p, want) {
		return false
	}
	p, err := parseStored(text)
	return err == nil && reflect.DeepEqual(p, want)
}
