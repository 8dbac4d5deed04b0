package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// Released describes the YAML that a command printed in release 5654a0f, which programs may parse.
// It differs from the JSON in these ways: durations are strings such as 1m30s, times are unquoted,
// absent lists and maps are empty instead of null, floats have a decimal point, and bytes are a
// list of numbers.
type Released struct {
	// Group is the key under which that release nested the fields of the document, or of each of its
	// items, except those in Outside. The fields now appear in both places.
	Group   string
	Outside []string
}

// KeepYAML makes the YAML of cmd compatible with r. Call AddFlags first.
func KeepYAML(cmd *cobra.Command, r Released) { Of(cmd).released = &r }

// regroup adds the group to a JSON object, or to each object of a JSON array.
func (r *Released) regroup(data []byte) ([]byte, error) {
	in := json.NewDecoder(bytes.NewReader(data))
	open, err := in.Token()
	if _, nested := open.(json.Delim); err != nil || !nested || r.Group == "" || !in.More() {
		return data, err
	}
	var members [][]byte
	for in.More() {
		var key json.Token
		if open == json.Delim('{') {
			if key, err = in.Token(); err != nil {
				return nil, err
			}
		}
		var value json.RawMessage
		if err := in.Decode(&value); err != nil {
			return nil, err
		}
		if name, ok := key.(string); !ok {
			if value, err = r.regroup(value); err != nil {
				return nil, err
			}
			members = append(members, value)
		} else if !slices.Contains(r.Outside, name) {
			members = append(members, fmt.Appendf(nil, "%q:%s", name, value))
		}
	}
	joined := bytes.Join(members, []byte(","))
	if open == json.Delim('[') {
		return fmt.Appendf(nil, "[%s]", joined), nil
	}
	return fmt.Appendf(nil, "%s,%q:{%s}}", data[:len(data)-1], r.Group, joined), nil
}

// member returns the Go type of an item of t, or of its field key. It returns nil if that is unknown.
func (r *Released) member(t reflect.Type, key string) reflect.Type {
	if t == nil {
		return nil
	}
	switch t.Kind() {
	case reflect.Pointer:
		return r.member(t.Elem(), key)
	case reflect.Slice, reflect.Array, reflect.Map:
		return t.Elem()
	case reflect.Struct:
		for _, f := range reflect.VisibleFields(t) {
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name == key {
				return f.Type
			}
		}
		if key == r.Group {
			return t
		}
	}
	return nil
}

// releasedScalar is scalar for a value of the Go type t, which is nil outside released documents.
func releasedScalar(token json.Token, t reflect.Type) string {
	if t == nil {
		return scalar(token)
	}
	if t.Kind() == reflect.Pointer && token != nil {
		t = t.Elem()
	}
	switch v := token.(type) {
	case nil:
		if empty, ok := map[reflect.Kind]string{reflect.Slice: "[]", reflect.Map: "{}"}[t.Kind()]; ok {
			return empty
		}
	case json.Number:
		if n, err := v.Int64(); err == nil && t == reflect.TypeFor[time.Duration]() {
			return time.Duration(n).String()
		}
		if t.Kind() == reflect.Float64 && !strings.ContainsAny(string(v), ".e") {
			return string(v) + ".0"
		}
	case string:
		if t == reflect.TypeFor[time.Time]() {
			return v
		}
		var data []byte
		if t == reflect.TypeOf(data) && json.Unmarshal(fmt.Appendf(nil, "%q", v), &data) == nil {
			return strings.ReplaceAll(fmt.Sprintf("%d", data), " ", ", ")
		}
	}
	return scalar(token)
}
