package policy

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"github.com/afloat-project/afloat/internal/base/syntax"
)

// Tree normalizes the values of a policy, and rejects empty and unprintable ones. keys are the names of all known keys.
func Tree(root *syntax.Node, keys []string) error {
	dropShieldSelect(root)
	return clean(root, "", root.Position, keys)
}

// dropShieldSelect removes the select: "" that afloat shield has written for all hosts. Those
// files must keep working, and so must that version of the command against this server.
func dropShieldSelect(root *syntax.Node) {
	if slices.ContainsFunc(root.Fields, func(f syntax.Field) bool { return f.Key == "name" && f.Value.Text == "shield" }) {
		root.Fields = slices.DeleteFunc(root.Fields, func(f syntax.Field) bool {
			return f.Key == "select" && f.Value.Kind == syntax.Scalar && f.Value.Text == ""
		})
	}
}

// clean normalizes the values below a key, and rejects empty ones. An empty value is what a
// template leaves for a missing variable, and reading it as the default would remove a limit.
func clean(n *syntax.Node, key string, at syntax.Position, keys []string) error {
	for _, f := range n.Fields {
		if syntax.HiddenCause(f.Key) != "" { // first, because a typographic bullet leaves the key before it empty
			return f.Unknown(nil)
		}
	}
	for _, f := range n.Fields {
		if f.CommaHint() != "" && !slices.Contains(keys, f.Key) {
			continue // reported as an unknown field
		}
		if err := clean(f.Value, f.Key, f.Position, keys); err != nil {
			return err
		}
	}
	for _, item := range n.Items {
		if err := clean(item, "an entry of "+key, item.Position, keys); err != nil {
			return err
		}
	}
	if n.Kind == syntax.List || n.Kind == syntax.Mapping {
		return nil
	}
	if n.Kind == syntax.Null || strings.TrimSpace(n.Text) == "" {
		if key == "name" || key == "reason" { // these only describe
			n.Kind, n.Text = syntax.Scalar, ""
			return nil
		}
		return at.Errorf("%s is empty: give a value, or remove it %s", key, cmp.Or(withoutKey[key], "to use the default"))
	}
	n.Text = strings.TrimRight(n.Text, "\n") // a block scalar ends in one
	switch key {
	case "reason":
		n.Text = strings.Map(maskControl, n.Text)
	case "select":
		n.Text = strings.ReplaceAll(n.Text, "\n", " ")
	}
	if i := strings.IndexFunc(n.Text, IsControl); i >= 0 {
		return n.Errorf("%s contains the control character %U: remove it", key, []rune(n.Text[i:])[0])
	}
	return nil
}

// withoutKey says what leaving a key out means, where that is the opposite of "none".
var withoutKey = map[string]string{"select": "to select all hosts", "windows": "to allow any time"}

// IsControl reports whether a terminal would obey r instead of showing it.
func IsControl(r rune) bool {
	return unicode.IsControl(r) && r != '\n' && r != '\t' || r >= '\u202a' && r <= '\u202e' || r >= '\u2066' && r <= '\u2069'
}

func maskControl(r rune) rune {
	if IsControl(r) {
		return '?'
	}
	return r
}
