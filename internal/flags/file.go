package flags

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
	"github.com/spf13/pflag"

	"afloat/internal/nearest"
)

// maxFile bounds a file of settings.
const maxFile = 1 << 20

// ReadFile sets flags from a YAML file whose keys are their names. What was given on the
// command line stays.
func ReadFile(path string, set *pflag.FlagSet) error {
	f, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("read settings: %w", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err != nil {
		return fmt.Errorf("read settings: %w", err)
	}
	if len(data) > maxFile {
		return fmt.Errorf("%s is too large for a file of settings", path)
	}
	if err := read(data, set); err != nil {
		return fmt.Errorf("%s:%w", path, err)
	}
	return nil
}

func read(data []byte, set *pflag.FlagSet) (err error) {
	defer func() {
		if r := recover(); r != nil { // a parser fed with foreign bytes must end in an error, whatever it does
			err = fmt.Errorf(" cannot be read as YAML: %v", r)
		}
	}()
	file, err := parser.ParseBytes(data, 0)
	if err != nil {
		return fmt.Errorf(" cannot be read as YAML: %w", err)
	}
	if len(file.Docs) > 1 {
		return errors.New(" has more than one document")
	}
	if len(file.Docs) == 0 || file.Docs[0].Body == nil {
		return nil // nothing but comments
	}
	if _, empty := file.Docs[0].Body.(*ast.CommentGroupNode); empty {
		return nil
	}
	all, ok := file.Docs[0].Body.(ast.MapNode)
	if !ok {
		return errors.New(" want lines such as: rate: 500 per 1m")
	}
	given := map[string]bool{}
	set.Visit(func(f *pflag.Flag) { given[f.Name] = true })
	for entry := all.MapRange(); entry.Next(); {
		at := entry.Key().GetToken().Position
		if err := one(set, entry.Key().String(), entry.Value(), given); err != nil {
			return fmt.Errorf("%d: %w", at.Line, Explain(err))
		}
	}
	return nil
}

func one(set *pflag.FlagSet, name string, value ast.Node, given map[string]bool) error {
	f := set.Lookup(name)
	if f == nil || f.Hidden || name == "help" {
		var known []string
		set.VisitAll(func(f *pflag.Flag) { known = append(known, f.Name) })
		return errors.New(strings.TrimSuffix("there is no setting "+name+": "+cmp.Or(nearest.DidYouMean(name, known), "--help lists the flags, which are the settings"), ": "))
	}
	if given[name] {
		return nil
	}
	values, err := texts(value)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if _, many := f.Value.(pflag.SliceValue); !many && len(values) != 1 && !strings.HasPrefix(f.Value.Type(), "stringTo") {
		return fmt.Errorf("%s takes one value, not %d", name, len(values))
	}
	for _, v := range values {
		if v == "" && f.Value.Type() == "string" { // a template that lacked a variable: it would turn a guard off
			return fmt.Errorf("%s: it is empty: leave it out for the default", name)
		}
		if err := set.Set(name, v); err != nil {
			return err
		}
	}
	return nil
}

// texts are a single value, those of a list, or KEY=VALUE of what has keys.
func texts(n ast.Node) (out []string, err error) {
	switch n := n.(type) {
	case *ast.SequenceNode:
		for _, v := range n.Values {
			if _, ok := v.(ast.ScalarNode); !ok {
				return nil, errors.New("want a list of single values")
			}
			out = append(out, scalar(v))
		}
		return out, nil
	case ast.MapNode:
		for entry := n.MapRange(); entry.Next(); {
			if _, ok := entry.Value().(ast.ScalarNode); !ok {
				return nil, errors.New("want single values")
			}
			out = append(out, entry.Key().String()+"="+scalar(entry.Value()))
		}
		return out, nil
	case *ast.NullNode:
		return nil, errors.New("it has no value")
	case ast.ScalarNode:
		return []string{scalar(n)}, nil
	}
	return nil, errors.New("want a single value, or a list of them")
}

// scalar is a value as it is written, without its quotes.
func scalar(n ast.Node) string {
	switch n := n.(type) {
	case *ast.StringNode:
		return n.Value
	case *ast.LiteralNode:
		return n.Value.Value
	}
	return n.GetToken().Value
}

// Sample is a file of settings that names each flag, with what it is for and its default, as a comment.
func Sample(head string, set *pflag.FlagSet, leaveOut ...string) string {
	var b strings.Builder
	for line := range strings.Lines(head) {
		b.WriteString("# " + line)
	}
	set.VisitAll(func(f *pflag.Flag) {
		if slices.Contains(append(leaveOut, "help", "version"), f.Name) {
			return
		}
		value := f.DefValue
		if _, many := f.Value.(pflag.SliceValue); many && value == "[]" || strings.HasPrefix(f.Value.Type(), "stringTo") && value == "[]" {
			value = ""
		}
		fmt.Fprintf(&b, "\n# %s\n#%s:%s\n", f.Usage, f.Name, strings.TrimRight(" "+value, " "))
	})
	return b.String()
}
