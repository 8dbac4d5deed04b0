package syntax

import (
	"cmp"
	"errors"
	"strings"
	"unicode/utf8"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Kind is the shape of a Node.
type Kind uint8

// The kinds of Node.
const (
	Null Kind = iota
	Scalar
	List
	Mapping
)

func (k Kind) String() string {
	return [...]string{"an empty value", "a single value", "a list ([...])", "fields (key: value)"}[k]
}

// Node is a value of a document, with aliases and merge keys resolved.
type Node struct {
	Position
	Kind   Kind
	Text   string // a scalar as written, without quotes: 22.10 stays "22.10"
	Items  []*Node
	Fields []Field
	// Bare is set for an item without quotes in a list in brackets. A comma in its text would have ended it.
	Bare bool
}

// Field is an entry of a mapping.
type Field struct {
	Position // of the key
	Key      string
	Value    *Node
	inBraces bool
}

// YAML parses a file of YAML or JSON. A file without content gives a Null node. Its errors are
// *Error.
func YAML(data []byte) (root *Node, err error) {
	text, err := Text(data)
	if err != nil {
		return nil, err
	}
	defer func() {
		if recover() != nil { // the library panics on some malformed input
			root, err = nil, &Error{Msg: "cannot be read as YAML"}
		}
	}()
	// The lexer loses some tokens at the very end of its input.
	tokens, err := onlyDocument(lexer.Tokenize(strings.TrimSuffix(string(text), "\n") + "\n"))
	if err != nil {
		return nil, err
	}
	if len(tokens) == 0 {
		return &Node{}, nil
	}
	if err := checkTokens(tokens); err != nil {
		return nil, err
	}
	file, err := parser.Parse(tokens, 0)
	if err != nil {
		return nil, parserError(err, string(text))
	}
	if len(file.Docs) != 1 {
		return nil, &Error{Msg: "the file has more than one document"}
	}
	b := builder{anchors: map[string]*Node{}, invalidUTF8: !utf8.Valid(text)}
	return b.build(file.Docs[0].Body, 0)
}

var duplicateKey = lazy.Regexp(`^mapping key "(.*)" already defined`)

func parserError(err error, text string) error {
	e, ok := errors.AsType[yaml.Error](err)
	if !ok {
		return &Error{Msg: "cannot be read as YAML: " + err.Error()}
	}
	if m := duplicateKey().FindStringSubmatch(e.GetMessage()); m != nil {
		return at(e.GetToken()).Errorf("%s is given twice", m[1])
	}
	where, message := at(e.GetToken()), e.GetMessage()
	if message == "mapping value is not allowed in this context" {
		message = `check the indentation, and put a value that contains ": " in quotes`
	}
	return where.Errorf("cannot be read as YAML: %s", cmp.Or(likelyCause(text, where.Line, message), message))
}

var reservedStart = lazy.Regexp(`^(- +|[\w.-]+: +)+[*@%]`)

// likelyCause names a mistake in a line for which the parser's own message does not help.
func likelyCause(text string, number int, message string) string {
	lines := strings.SplitN(text, "\n", number+1)
	if number < 1 || number > len(lines) {
		return ""
	}
	line := lines[number-1]
	switch content := strings.TrimLeft(line, " \t"); {
	case strings.HasPrefix(content, "//"), strings.HasPrefix(content, "/*"):
		return "comments start with #"
	case strings.HasPrefix(content, "```"):
		return "remove the Markdown fence (```)"
	case strings.Contains(line, ":\u00a0"), strings.HasPrefix(strings.TrimPrefix(content, "-"), "\u00a0"):
		return "the line has a non-breaking space (U+00A0): type a plain one"
	case strings.Contains(strings.TrimSuffix(line, content), "\t") && strings.Contains(message, "'\t'"):
		return "the line is indented with a tab: use spaces"
	case reservedStart().MatchString(content):
		return "a value that starts with *, @ or % must be in quotes"
	case hasBareBrackets(content):
		return "a value that has [ ], such as an IPv6 address, must be in quotes"
	default:
		return leadingCause(content)
	}
}

// hasBareBrackets reports whether text follows a closing bracket directly, outside of quotes.
func hasBareBrackets(line string) bool {
	before, after, _ := strings.Cut(line, "]")
	quoted := strings.Count(before, `"`)%2 == 1 || strings.Count(before, "'")%2 == 1
	return !quoted && after != "" && !strings.ContainsAny(after[:1], " \t,]}#")
}

// builder turns the parser's tree into Nodes. An alias becomes a copy, which counts against
// the limits, so callers can walk and change the result freely.
type builder struct {
	anchors          map[string]*Node
	values, expanded int
	invalidUTF8      bool
}

func (b *builder) count(where Position, depth int) error {
	switch b.values++; {
	case depth > MaxDepth:
		return tooDeep(where)
	case b.values > MaxValues:
		return tooManyValues(where)
	case b.expanded > MaxExpansion:
		return where.Errorf("has aliases that expand to too much text (limit: %d bytes)", MaxExpansion)
	}
	return nil
}

func (b *builder) build(from ast.Node, depth int) (*Node, error) {
	if from == nil {
		return &Node{}, nil
	}
	n := &Node{Position: at(from.GetToken()), Kind: Scalar}
	if err := b.count(n.Position, depth); err != nil {
		return nil, err
	}
	switch v := from.(type) {
	case *ast.AnchorNode:
		value, err := b.build(v.Value, depth)
		b.anchors[v.Name.GetToken().Value] = value
		return value, err
	case *ast.AliasNode:
		name := v.Value.GetToken().Value
		if b.anchors[name] == nil {
			return nil, n.Errorf("alias %q has no anchor before it: if it is text, put it in quotes", "*"+name)
		}
		return b.expand(b.anchors[name], n.Position, depth)
	case *ast.TagNode:
		return b.build(v.Value, depth)
	case *ast.MappingKeyNode:
		return b.build(v.Value, depth)
	case *ast.SequenceNode:
		return n, b.list(n, v, depth)
	case *ast.MappingNode:
		return n, b.mapping(n, v, depth)
	case *ast.MappingValueNode:
		return n, b.mapping(n, &ast.MappingNode{Values: []*ast.MappingValueNode{v}}, depth)
	case *ast.NullNode:
		if n.Kind = Null; v.Token.Type != token.ImplicitNullType {
			n.Text = v.Token.Value
		}
	case *ast.StringNode:
		n.Text = v.Value
	case *ast.LiteralNode:
		n.Text = v.Value.Value
	default:
		n.Text = from.GetToken().Value
	}
	if b.invalidUTF8 && strings.ContainsRune(n.Text, utf8.RuneError) {
		return nil, n.Errorf("has text in an encoding other than UTF-8 or UTF-16: save the file as UTF-8")
	}
	return n, nil
}

// expand returns a copy of an anchored node for the alias at a position.
func (b *builder) expand(from *Node, alias Position, depth int) (n *Node, err error) {
	b.expanded += len(from.Text)
	if err := b.count(alias, depth); err != nil {
		return nil, err
	}
	n = &Node{Position: from.Position, Kind: from.Kind, Text: from.Text, Bare: from.Bare}
	for _, item := range from.Items {
		if item, err = b.expand(item, alias, depth+1); err != nil {
			return nil, err
		}
		n.Items = append(n.Items, item)
	}
	for _, f := range from.Fields {
		b.expanded += len(f.Key)
		if f.Value, err = b.expand(f.Value, alias, depth+1); err != nil {
			return nil, err
		}
		n.Fields = append(n.Fields, f)
	}
	return n, nil
}

func (b *builder) list(n *Node, from *ast.SequenceNode, depth int) error {
	n.Kind = List
	for _, v := range from.Values {
		item, err := b.build(rejoin(v), depth+1)
		if err != nil {
			return err
		}
		item.Bare = from.IsFlowStyle && v.GetToken().Indicator == token.NotIndicator
		n.Items = append(n.Items, item)
	}
	return nil
}

// rejoin repairs a list item. Inside braces, the library splits an item such as 09:00 at its first
// colon, although YAML requires a space after the colon of an unquoted key.
func rejoin(item ast.Node) ast.Node {
	m, ok := item.(*ast.MappingNode)
	if !ok || m.IsFlowStyle || len(m.Values) != 1 {
		return item
	}
	key, value := m.Values[0].Key.GetToken(), m.Values[0].Value.GetToken()
	plain := key.Indicator == token.NotIndicator && value.Indicator == token.NotIndicator && value.Type != token.ImplicitNullType
	if !plain || value.Position.Line != key.Position.Line || !strings.HasSuffix(key.Origin, key.Value) || !strings.HasPrefix(value.Origin, value.Value) {
		return item
	}
	text := key.Value + ":" + value.Value
	return ast.String(token.String(text, text, key.Position))
}

func (b *builder) mapping(n *Node, from *ast.MappingNode, depth int) error {
	n.Kind = Mapping
	seen := map[string]bool{}
	var merged []*Node
	for _, entry := range from.Values {
		key, err := b.build(entry.Key, depth+1)
		if err != nil {
			return err
		}
		value, err := b.build(entry.Value, depth+1)
		switch {
		case err != nil:
			return err
		case entry.Key.IsMergeKey() && value.Kind == List:
			merged = append(merged, value.Items...)
		case entry.Key.IsMergeKey():
			merged = append(merged, value)
		case key.Kind == List || key.Kind == Mapping:
			return key.Errorf("a key must be a single value: if it is text, put it in quotes")
		case seen[key.Text]:
			return key.Errorf("%s is given twice", key.Text)
		default:
			seen[key.Text] = true
			n.Fields = append(n.Fields, Field{Position: key.Position, Key: key.Text, Value: value, inBraces: from.IsFlowStyle})
		}
	}
	if !from.IsFlowStyle && len(n.Fields) > 0 {
		n.Position = n.Fields[0].Position
	}
	return merge(n, merged, seen)
}

// merge adds the fields of << keys. The mapping's own keys win, then those of earlier sources.
func merge(n *Node, sources []*Node, seen map[string]bool) error {
	for _, source := range sources {
		if source.Kind != Mapping {
			return source.Errorf("<< can only merge %s, not %s", Mapping, source.Kind)
		}
		for _, f := range source.Fields {
			if !seen[f.Key] {
				seen[f.Key] = true
				n.Fields = append(n.Fields, f)
			}
		}
	}
	return nil
}
