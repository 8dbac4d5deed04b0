package syntax

import (
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Format returns the node as block YAML without comments, anchors or merge keys.
func (n *Node) Format() []byte {
	var b strings.Builder
	n.format(&b, "", "")
	return []byte(b.String())
}

// format writes the node. Its first line starts with lead, and its other lines with indent.
func (n *Node) format(b *strings.Builder, lead, indent string) {
	if text, ok := n.inline(); ok {
		b.WriteString(lead + text + "\n")
	}
	for _, item := range n.Items {
		item.format(b, lead+"- ", indent+"  ")
		lead = indent
	}
	for _, f := range n.Fields {
		if text, ok := f.Value.inline(); ok {
			b.WriteString(lead + quote(f.Key) + ": " + text + "\n")
		} else {
			b.WriteString(lead + quote(f.Key) + ":\n")
			f.Value.format(b, indent+"  ", indent+"  ")
		}
		lead = indent
	}
}

// inline returns the text of a node that has no children.
func (n *Node) inline() (text string, ok bool) {
	return [...]string{Null: "null", Scalar: quote(n.Text), List: "[]", Mapping: "{}"}[n.Kind], len(n.Items)+len(n.Fields) == 0
}

var plainScalar = lazy.Regexp(`^[A-Za-z0-9][A-Za-z0-9._/%=-]*$`)

// quote relies on Go's escapes being a subset of YAML's.
func quote(s string) string {
	if plainScalar().MatchString(s) && !strings.EqualFold(s, "null") {
		return s
	}
	return strconv.Quote(s)
}
