package drain

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// Error says where a configuration is wrong.
type Error struct {
	File         string
	Line, Column int // from 1
	Msg          string
}

func (e *Error) Error() string {
	return fmt.Sprintf("%s: line %d, column %d: %s", e.File, e.Line, e.Column, e.Msg)
}

// value is a JSON value that knows where it begins. One of text, list and fields is
// not nil, or the value is a number, true, false or null.
type value struct {
	at     int // in bytes
	text   *string
	list   []value
	fields []field
}

type field struct {
	name string
	at   int
	value
}

// misplaced is an error and the byte at which it is.
type misplaced struct {
	at  int
	msg string
}

func (m *misplaced) Error() string { return m.msg }

func misplace(at int, format string, args ...any) error {
	return &misplaced{at: at, msg: fmt.Sprintf(format, args...)}
}

// document is a JSON file that is read value by value.
type document struct {
	data []byte
	dec  *json.Decoder
}

// maxDepth is more than any configuration needs.
const maxDepth = 8

// read reads a file that holds one value.
func read(data []byte) (value, error) {
	d := document{data: data, dec: json.NewDecoder(bytes.NewReader(data))}
	v, err := d.value(maxDepth)
	if err != nil {
		return value{}, err
	}
	at := d.next()
	if _, err := d.dec.Token(); !errors.Is(err, io.EOF) {
		return value{}, misplace(at, "there is more after the closing brace")
	}
	return v, nil
}

// next is where the next value begins.
func (d *document) next() int {
	at := int(d.dec.InputOffset())
	for at < len(d.data) && bytes.IndexByte([]byte(" \t\r\n,:"), d.data[at]) >= 0 {
		at++
	}
	return at
}

func (d *document) token() (json.Token, int, error) {
	at := d.next()
	t, err := d.dec.Token()
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, at, misplace(at, "the file ends too early")
	}
	if err != nil {
		return nil, at, misplace(at, "cannot be read as JSON: %v", err)
	}
	return t, at, nil
}

func (d *document) value(depth int) (value, error) {
	t, at, err := d.token()
	if err != nil {
		return value{}, err
	}
	v := value{at: at}
	switch t := t.(type) {
	case string:
		v.text = &t
	case json.Delim:
		if depth == 0 {
			return v, misplace(at, "is nested too deeply")
		}
		if t == '{' {
			v.fields = []field{}
		} else {
			v.list = []value{}
		}
		for d.dec.More() {
			if err := d.member(&v, depth-1); err != nil {
				return v, err
			}
		}
		_, _, err = d.token()
	}
	return v, err
}

// member reads one more field or element of v.
func (d *document) member(v *value, depth int) error {
	if v.fields == nil {
		element, err := d.value(depth)
		v.list = append(v.list, element)
		return err
	}
	t, at, err := d.token()
	if err != nil {
		return err
	}
	name, _ := t.(string) // the decoder lets nothing else through
	for _, f := range v.fields {
		if f.name == name {
			return misplace(at, "%s is given twice", name)
		}
	}
	inner, err := d.value(depth)
	v.fields = append(v.fields, field{name: name, at: at, value: inner})
	return err
}

// each calls the reader of every field. A field without one is an error.
func (v value) each(readers map[string]func(value) error) error {
	if v.fields == nil {
		return misplace(v.at, "want fields: {...}")
	}
	for _, f := range v.fields {
		read, known := readers[f.name]
		if !known {
			return misplace(f.at, "%.50q is not known here", f.name)
		}
		if err := read(f.value); err != nil {
			return err
		}
	}
	return nil
}

// elements calls read for every element of a list.
func (v value) elements(read func(value) error) error {
	if v.list == nil {
		return misplace(v.at, "want a list: [...]")
	}
	for _, element := range v.list {
		if err := read(element); err != nil {
			return err
		}
	}
	return nil
}

// string is a text of at most max bytes.
func (v value) string(max int) (string, error) {
	switch {
	case v.text == nil:
		return "", misplace(v.at, `want a text: "..."`)
	case len(*v.text) > max:
		return "", misplace(v.at, "is longer than %d bytes", max)
	}
	return *v.text, nil
}
