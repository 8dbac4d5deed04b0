package compat

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// objectKeys has the keys of JSON objects. Objects with the same keys share an entry.
type objectKeys map[string][]string

// fixtureObjects collects the objects of all fixtures, except those of archived state directories.
func fixtureObjects(t *testing.T) objectKeys {
	t.Helper()
	objects := objectKeys{}
	check(t, filepath.WalkDir("testdata", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || strings.HasSuffix(path, ".tgz") {
			return err
		}
		data, err := os.ReadFile(path)
		if bytes.HasPrefix(data, []byte("\x1f\x8b")) {
			data = gunzip(t, data)
		}
		for line := range bytes.Lines(data) {
			if start := bytes.IndexByte(line, '{'); start >= 0 { // the journal's lines begin with a checksum
				objects.add(line[start:])
			}
		}
		return err
	}))
	return objects
}

// add collects the objects of a JSON value at any depth, also those of signed payloads. It ignores other text.
func (o objectKeys) add(value json.RawMessage) {
	var (
		object  map[string]json.RawMessage
		parts   []json.RawMessage
		payload []byte
	)
	switch {
	case json.Unmarshal(value, &object) == nil:
		keys := slices.Sorted(maps.Keys(object))
		o[strings.Join(keys, " ")] = keys
		parts = slices.Collect(maps.Values(object))
	case json.Unmarshal(value, &parts) != nil && json.Unmarshal(value, &payload) == nil:
		parts = append(parts, payload)
	}
	for _, part := range parts {
		o.add(part)
	}
}

// lack returns the fields that the object with the most of them does not have.
func (o objectKeys) lack(fields []string) []string {
	lacking := fields
	for _, keys := range o {
		if rest := missing(fields, keys); len(rest) < len(lacking) {
			lacking = rest
		}
	}
	return lacking
}
