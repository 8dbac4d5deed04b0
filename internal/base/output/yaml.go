package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"strconv"
	"strings"
)

// writeYAML translates the JSON encoding of doc token by token, so both formats have the same keys,
// order and values. A YAML library would encode durations and embedded structs its own way, and
// quote only the strings that its own parser misreads. released, if not nil, lists the exceptions.
func writeYAML(w io.Writer, prefix string, doc any, released *Released) error {
	data, err := json.Marshal(doc)
	var t reflect.Type
	if err == nil && released != nil {
		t = reflect.TypeOf(doc)
		data, err = released.regroup(data)
	}
	if err != nil {
		return err
	}
	y := yamlWriter{in: json.NewDecoder(bytes.NewReader(data)), released: released}
	y.in.UseNumber()
	y.out.WriteString(prefix)
	if err := y.value("", false, t); err != nil {
		return fmt.Errorf("encode YAML: %w", err)
	}
	_, err = y.out.WriteTo(w)
	return err
}

type yamlWriter struct {
	in       *json.Decoder
	out      bytes.Buffer
	released *Released
}

// value writes the next JSON value. indent is that of the key that precedes it if afterKey, and
// that of the current column otherwise. t is its Go type in a released document, and nil in any other.
func (y *yamlWriter) value(indent string, afterKey bool, t reflect.Type) error {
	token, err := y.in.Token()
	if err != nil {
		return err
	}
	open, nested := token.(json.Delim)
	if nested && y.in.More() {
		if afterKey {
			if open == '{' {
				indent += "  "
			}
			y.out.WriteString("\n" + indent)
		}
		return y.members(indent, open == '{', t)
	}
	text := releasedScalar(token, t)
	if nested {
		if token, err = y.in.Token(); err != nil {
			return err
		}
		text += scalar(token)
	}
	if afterKey {
		text = " " + text
	}
	y.out.WriteString(text + "\n")
	return nil
}

// longKey is the length from which a key needs the "? " marker: YAML allows 1,024 characters without.
const longKey = 1000

// members writes the rest of an object or array that is not empty.
func (y *yamlWriter) members(indent string, object bool, t reflect.Type) error {
	for lead := ""; y.in.More(); lead = indent {
		label, inner, name := "- ", indent+"  ", ""
		if object {
			key, err := y.in.Token()
			if err != nil {
				return err
			}
			if label = scalar(key); len(label) >= longKey {
				label = "? " + label + "\n" + indent
			}
			label, inner, name = label+":", indent, fmt.Sprint(key)
		}
		y.out.WriteString(lead + label)
		if err := y.value(inner, object, y.released.member(t, name)); err != nil {
			return err
		}
	}
	_, err := y.in.Token()
	return err
}

var (
	// A string is left unquoted only if it is plain and not reserved in YAML 1.1 or 1.2.
	plain    = regexp.MustCompile(`^[A-Za-z/]([\w./ -]*[\w./-])?$`)
	reserved = regexp.MustCompile(`(?i)^(y|n|yes|no|on|off|true|false|null|inf|infinity|nan|e-?\d+)$`)
)

func scalar(token json.Token) string {
	switch v := token.(type) {
	case nil:
		return "null"
	case string:
		if !plain.MatchString(v) || reserved.MatchString(v) {
			return strconv.Quote(v) // each of Go's escapes means the same in YAML
		}
	case json.Number:
		if !strings.Contains(string(v), ".") { // YAML 1.1 reads 1e-7 as a string
			return strings.Replace(string(v), "e", ".0e", 1)
		}
	}
	return fmt.Sprint(token)
}
