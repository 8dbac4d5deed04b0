package ui

import (
	"bytes"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/token"
	"go.yaml.in/yaml/v3"

	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/engine/policy"
)

// document is a policy's YAML as a tree that keeps comments, key order and style.
type document struct {
	text string
	root *yaml.Node // a mapping
	file *yaml.Node // the document node above it
}

var errNotEditable = errors.New("the form cannot edit this YAML without changing its meaning")

// parseDocument reads YAML that the form can edit. The project's own reader goes first, because it
// bounds the input and has the better errors.
func parseDocument(text string) (*document, error) {
	if len(text) > policy.MaxNew {
		return nil, errors.New("the policy is too large")
	}
	want, err := syntax.YAML([]byte(text))
	if err != nil {
		return nil, err
	}
	d := &document{text: text, file: &yaml.Node{}}
	if want.Kind == syntax.Null {
		d.root = &yaml.Node{Kind: yaml.MappingNode}
		d.file = d.root
		return d, nil
	}
	if err := yaml.Unmarshal([]byte(text), d.file); err != nil || len(d.file.Content) != 1 || d.file.Content[0].Kind != yaml.MappingNode {
		return nil, errNotEditable
	}
	d.root = d.file.Content[0]
	again, err := d.encode()
	if err != nil {
		return nil, errNotEditable
	}
	if got, err := syntax.YAML([]byte(again)); err != nil || !bytes.Equal(got.Format(), want.Format()) {
		return nil, errNotEditable
	}
	return d, nil
}

// encode returns the YAML. Comments that lost their key are moved to the end.
func (d *document) encode() (string, error) {
	walk(d.file, func(n *yaml.Node) {
		if n.Tag == "!!merge" { // the library would write the tag out
			n.Tag = ""
		}
	})
	var b strings.Builder
	out := yaml.NewEncoder(&b)
	out.SetIndent(2)
	if err := errors.Join(out.Encode(d.file), out.Close()); err != nil {
		return "", err
	}
	text := strings.TrimPrefix(b.String(), "{}\n")
	for _, t := range lexer.Tokenize(d.text + "\n") {
		if comment := "#" + strings.TrimRight(t.Value, " \t\r\n"); t.Type == token.CommentType && !strings.Contains(text, comment) {
			text += comment + "\n"
		}
	}
	return text, nil
}

func walk(n *yaml.Node, visit func(*yaml.Node)) {
	visit(n)
	for _, child := range n.Content {
		walk(child, visit)
	}
}

// indexOf returns the place of a key's value in a mapping, or of a numbered entry in a list, or -1.
func indexOf(n *yaml.Node, key string) int {
	if n.Kind == yaml.SequenceNode {
		if i, err := strconv.Atoi(key); err == nil && i < len(n.Content) {
			return i
		}
		return -1
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return i + 1
		}
	}
	return -1
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Tag == "!!null" }

// containerFor returns the kind of node that holds a key.
func containerFor(key string) yaml.Kind {
	if _, err := strconv.Atoi(key); err == nil {
		return yaml.SequenceNode
	}
	return yaml.MappingNode
}

// find returns the node at a path, or nil. editable is false if the path leads through a node of
// another kind, or through an anchor, alias or merge, where an edit would change other keys too.
func (d *document) find(path ...string) (n *yaml.Node, editable bool) {
	n = d.root
	for _, key := range path {
		if n.Kind != containerFor(key) {
			return nil, false
		}
		i := indexOf(n, key)
		if i < 0 {
			return nil, indexOf(n, "<<") < 0
		}
		if n = n.Content[i]; n.Anchor != "" || n.Kind == yaml.AliasNode {
			return nil, false
		}
		if isNull(n) {
			return nil, true
		}
	}
	return n, true
}

// read returns the text of a field's input, and false if the input cannot represent the YAML.
func (d *document) read(f *Field, kind string) (string, bool) {
	n, editable := d.find(f.path(kind)...)
	if n == nil {
		return "", editable
	}
	nodes := []*yaml.Node{n}
	if n.Kind == yaml.SequenceNode && f.shape != scalarField {
		nodes = n.Content
	}
	var values []string
	for _, item := range nodes {
		if item.Kind != yaml.ScalarNode || item.Anchor != "" || strings.ContainsAny(item.Value, "\r\n") || len(f.items(item.Value)) > 1 {
			return "", false
		}
		values = append(values, item.Value)
	}
	return f.canonical(strings.Join(values, f.separator())), true
}

// plain matches the text that every YAML reader takes as it is, without quotes.
var plain = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9 ._/%=-]*[A-Za-z0-9%])?$`)

func scalarNode(text string) *yaml.Node {
	if plain.MatchString(text) && !strings.EqualFold(text, "null") {
		return &yaml.Node{Kind: yaml.ScalarNode, Value: text}
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Style: yaml.DoubleQuotedStyle, Value: text}
}

// write sets a field's key, or removes it if the text is empty. The target's key always stays.
func (d *document) write(f *Field, kind, text string) {
	items := f.items(text)
	switch {
	case len(items) == 0 && f.ID != ValueID:
		remove(d.root, f.path(kind))
	case f.shape == scalarField || f.shape == scalarOrList && len(items) <= 1:
		d.set(f.path(kind), scalarNode(f.canonical(text)))
	default:
		list := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
		for _, item := range items {
			list.Content = append(list.Content, scalarNode(item))
		}
		d.set(f.path(kind), list)
	}
}

// set puts a node at a path that find reports as editable, and creates what leads to it.
func (d *document) set(path []string, value *yaml.Node) {
	n := d.root
	for _, key := range path {
		if n.Kind != containerFor(key) { // it is new or null
			n.Kind, n.Tag, n.Value = containerFor(key), "", ""
		}
		for indexOf(n, key) < 0 {
			if n.Kind == yaml.MappingNode {
				n.Content = append(n.Content, scalarNode(key), &yaml.Node{})
			} else {
				n.Content = append(n.Content, &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle})
			}
		}
		n = n.Content[indexOf(n, key)]
	}
	value.HeadComment, value.LineComment, value.FootComment = n.HeadComment, n.LineComment, n.FootComment
	*n = *value
}

// remove deletes a key, and the mappings that this leaves empty. The entries of a list stay for
// pruneRows, so that the numbers of the others still hold.
func remove(n *yaml.Node, path []string) {
	i := indexOf(n, path[0])
	if i < 0 {
		return
	}
	if len(path) > 1 {
		if remove(n.Content[i], path[1:]); len(n.Content[i].Content) > 0 || n.Kind == yaml.SequenceNode {
			return
		}
	}
	n.Content = slices.Delete(n.Content, i-1, i+1)
}

// pruneRows deletes the empty entries of a list, and the list if none is left.
func (d *document) pruneRows(key string) (removed bool) {
	list, _ := d.find(key)
	if list == nil || list.Kind != yaml.SequenceNode {
		return false
	}
	rows := len(list.Content)
	list.Content = slices.DeleteFunc(list.Content, func(n *yaml.Node) bool { return n.Kind == yaml.MappingNode && len(n.Content) == 0 })
	if removed = len(list.Content) < rows; removed && len(list.Content) == 0 {
		remove(d.root, []string{key})
	}
	return removed
}

// kind returns the first key below target that names an action.
func (d *document) kind() (kind Kind, key *yaml.Node) {
	if target, _ := d.find("target"); target != nil && target.Kind == yaml.MappingNode {
		for i := 0; i < len(target.Content); i += 2 {
			if kind, known := kindOf(target.Content[i].Value); known {
				return kind, target.Content[i]
			}
		}
	}
	kind, _ = kindOf("")
	return kind, nil
}
