package syntax

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Unmarshaler is a type that decodes itself.
type Unmarshaler interface {
	UnmarshalNode(n *Node) error
}

// UnknownFieldError reports a key that the struct does not have.
type UnknownFieldError struct {
	Field Field
	Hint  string
}

func (e *UnknownFieldError) Error() string { return e.Unwrap().Error() }

// Unwrap returns the same error as an *Error.
func (e *UnknownFieldError) Unwrap() error {
	return e.Field.Errorf("%s", strings.TrimSuffix(fmt.Sprintf("unknown field %q: %s", e.Field.Key, e.Hint), ": "))
}

// CommaHint explains a key that is really the rest of the value before it, as c=d is in
// {select: a=b,c=d}. It returns "" for other keys.
func (f Field) CommaHint() string {
	if f.inBraces && f.Value.Kind == Null {
		return "a comma ends a value inside { }, so put a value that has commas in quotes"
	}
	return ""
}

// Unmarshal parses a file of YAML or JSON and decodes it.
func Unmarshal[T any](data []byte, into *T) error {
	root, err := YAML(data)
	if err != nil {
		return err
	}
	return Decode(root, into)
}

// Decode fills a value from a node, using the yaml tags of structs. It rejects unknown keys, and
// an empty value where a string, number or boolean belongs. Strings get the text as written.
func Decode[T any](n *Node, into *T) error {
	return decode(n, reflect.ValueOf(into).Elem())
}

// Want returns an error unless the node is of the given kind.
func (n *Node) Want(kind Kind) error {
	if n.Kind != kind {
		return n.Errorf("expected %s, not %s", kind, n.Kind)
	}
	return nil
}

func decode(n *Node, v reflect.Value) error {
	if u, ok := reflect.TypeAssert[Unmarshaler](v.Addr()); ok {
		return u.UnmarshalNode(n)
	}
	kind := v.Kind()
	switch {
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return decode(n, v.Elem())
	case kind != reflect.Struct && kind != reflect.Map && kind != reflect.Slice:
		return decodeScalar(n, v)
	case n.Kind == Null:
		return nil
	case kind == reflect.Struct:
		return n.EachField(fieldReaders(v))
	case kind == reflect.Map:
		return decodeMap(n, v)
	}
	v.Set(reflect.MakeSlice(v.Type(), 0, max(1, len(n.Items))))
	return n.EachItem(func(item *Node) error {
		v.SetLen(v.Len() + 1)
		return decode(item, v.Index(v.Len()-1))
	})
}

// EachItem calls read for each item of a list. One value in place of the list becomes its only
// item, also in what Format writes.
func (n *Node) EachItem(read func(*Node) error) error {
	single := n.Text
	if n.Kind == Scalar && n.Text != "" || n.Kind == Mapping && len(n.Fields) > 0 {
		item := *n
		*n = Node{Position: n.Position, Kind: List, Items: []*Node{&item}}
	}
	if err := n.Want(List); err != nil {
		return err
	}
	for _, item := range n.Items {
		if err := read(item); err != nil {
			return withHint(err, itemHint(single))
		}
	}
	return nil
}

func decodeMap(n *Node, v reflect.Value) error {
	if err := n.Want(Mapping); err != nil {
		return err
	}
	v.Set(reflect.MakeMap(v.Type()))
	for _, f := range n.Fields {
		value := reflect.New(v.Type().Elem()).Elem()
		if err := decode(f.Value, value); err != nil {
			return err
		}
		v.SetMapIndex(reflect.ValueOf(f.Key).Convert(v.Type().Key()), value)
	}
	return nil
}

// EachField calls the reader of each field of a mapping. A field without a reader is an error.
func (n *Node) EachField(readers map[string]func(*Node) error) error {
	if err := n.Want(Mapping); err != nil {
		return withHint(err, cmp.Or(leadingCause(n.Text), keysHint(slices.Sorted(maps.Keys(readers)))))
	}
	for _, f := range n.Fields {
		if cause := leadingCause(f.Key); cause != "" { // such a bullet also leaves the key before it empty
			return &UnknownFieldError{Field: f, Hint: cause}
		}
	}
	for _, f := range n.Fields {
		read, known := readers[f.Key]
		if !known {
			return f.Unknown(slices.Sorted(maps.Keys(readers)))
		}
		if err := read(f.Value); err != nil {
			return err
		}
	}
	return nil
}

func fieldReaders(v reflect.Value) map[string]func(*Node) error {
	readers := map[string]func(*Node) error{}
	for i := range v.NumField() {
		switch name, option, _ := strings.Cut(v.Type().Field(i).Tag.Get("yaml"), ","); {
		case option == "inline":
			maps.Copy(readers, fieldReaders(v.Field(i)))
		case name != "":
			readers[name] = func(n *Node) error { return decode(n, v.Field(i)) }
		}
	}
	return readers
}

// thousands matches a number whose dot may be a decimal point or a thousands separator.
var thousands = lazy.Regexp(`^[1-9][0-9]{0,2}\.[0-9]{3}$`)

func decodeScalar(n *Node, v reflect.Value) error {
	if err := n.Want(Scalar); err != nil {
		return err
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString(n.Text)
	case reflect.Bool:
		value, ok := Bool(n.Text)
		if !ok {
			return n.Errorf("%q is not true or false", n.Text)
		}
		v.SetBool(value)
	case reflect.Float64:
		value, ok := number(n.Text)
		if !ok {
			return n.Errorf("%q is not a number", n.Text)
		}
		v.SetFloat(value)
	case reflect.Int:
		value, ok := number(n.Text)
		if thousands().MatchString(n.Text) {
			return n.Errorf("%q is ambiguous: write a whole number without a dot", n.Text)
		}
		if !ok || value != math.Trunc(value) || math.Abs(value) > 1<<53 {
			return n.Errorf("%q is not a whole number", n.Text)
		}
		v.SetInt(int64(value))
	default:
		return n.Errorf("cannot decode into a %s", v.Type())
	}
	return nil
}

// number reads a leading zero as decimal, as YAML 1.2 does. Other bases need 0x, 0o or 0b.
func number(text string) (float64, bool) {
	text = strings.ReplaceAll(text, "_", "")
	if value, err := strconv.ParseFloat(text, 64); err == nil {
		return value, true
	}
	value, err := strconv.ParseInt(text, 0, 64)
	return float64(value), err == nil
}

// Bool reads a boolean in the spellings of YAML 1.1 and 1.2.
func Bool(text string) (value, ok bool) {
	switch strings.ToLower(text) {
	case "true", "yes", "on":
		return true, true
	case "false", "no", "off":
		return false, true
	}
	return false, false
}
