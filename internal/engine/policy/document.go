package policy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/base/syntax"
)

// MaxNew is the size limit of a new policy, in bytes.
const MaxNew = 64 << 10

// readDocument reads the text of a new policy. It also returns the tree that it was decoded from.
func readDocument(data []byte) (*document, *syntax.Node, error) {
	if len(data) > MaxNew {
		return nil, nil, &Error{Msg: fmt.Sprintf("is too large (limit: %d bytes)", MaxNew)}
	}
	root, err := syntax.YAML(data)
	if err != nil {
		return nil, nil, err
	}
	if root.Kind == syntax.Null {
		return nil, nil, &Error{Msg: "is empty"}
	}
	if err := Tree(root, keyNames()); err != nil {
		return nil, nil, err
	}
	var d document
	if err := syntax.Decode(root, &d); err != nil {
		return nil, nil, explainKey(err)
	}
	return &d, root, nil
}

// explainKey improves the error for an unknown key with what the whole schema knows.
func explainKey(err error) error {
	e, ok := errors.AsType[*syntax.UnknownFieldError](err)
	if !ok || e.Field.CommaHint() != "" {
		return err
	}
	if meansRestarts(e.Field) {
		e.Hint = restartsHint
		return e
	}
	if place := placeOf(e.Field.Key); place != "" {
		return e.Field.Errorf("misplaced field %s: move it %s", e.Field.Key, place)
	}
	if at := slices.IndexFunc(keyNames(), func(name string) bool { return nearest.OneSlip(name, e.Field.Key) }); at >= 0 && e.Hint == "" {
		e.Hint = fmt.Sprintf("did you mean %s? Then move it %s", keyNames()[at], placeOf(keyNames()[at]))
	}
	return e
}

// placeOf completes "move it" for the name of a key, or returns "" for an unknown one.
func placeOf(name string) string {
	var places []string
	if owners := below(Keys(), name); len(owners) > 0 {
		places = append(places, "under "+strings.Join(owners, " or "))
	}
	if slices.ContainsFunc(Keys(), func(k Key) bool { return k.Path == name }) {
		places = append(places, "to the top level")
	}
	return strings.Join(places, ", or ")
}

// UnmarshalNode implements syntax.Unmarshaler.
func (t *text) UnmarshalNode(n *syntax.Node) error {
	*t = text{s: n.Text, at: &n.Position}
	return n.Want(syntax.Scalar)
}

// UnmarshalNode implements syntax.Unmarshaler.
func (w *rawWaves) UnmarshalNode(n *syntax.Node) error {
	w.at = &n.Position
	return syntax.Decode(n, &w.list)
}
