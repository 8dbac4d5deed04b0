package policy

import (
	"cmp"
	"errors"
	"fmt"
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
	if owners := below(Keys(), e.Field.Key); len(owners) > 0 {
		return e.Field.Errorf("misplaced field %s: move it under %s", e.Field.Key, strings.Join(owners, " or "))
	}
	e.Hint = cmp.Or(e.Hint, nearest.DidYouMean(e.Field.Key, keyNames()))
	return e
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
