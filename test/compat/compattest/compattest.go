// Package compattest compares what an earlier release stored with what this one reads from it.
package compattest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// Fixtures returns the directory of a format's first fixture, and those of later releases, whose
// names continue with "-COMMIT".
func Fixtures(t testing.TB, first string) []string {
	t.Helper()
	later, err := filepath.Glob(first + "-*")
	if err != nil {
		t.Fatal(err)
	}
	return append([]string{first}, later...)
}

// Read returns a file of a fixture.
func Read(t testing.TB, dir, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// Whole fails the test unless got, encoded as JSON, has every value of the stored JSON document.
// Additional fields are allowed. Fields named in ignore are skipped at any depth.
func Whole[T any](t testing.TB, stored []byte, got T, ignore ...string) {
	t.Helper()
	lost, err := Lost(stored, got, ignore...)
	if err != nil {
		t.Fatal(err)
	}
	for _, difference := range lost {
		t.Error(difference)
	}
}

// Decodes fails the test unless a T keeps every value of the stored JSON document.
func Decodes[T any](t testing.TB, stored []byte) {
	t.Helper()
	var got T
	if err := json.Unmarshal(stored, &got); err != nil {
		t.Fatal(err)
	}
	Whole(t, stored, &got)
}

// Lost describes each value of stored that got lacks or has changed.
func Lost[T any](stored []byte, got T, ignore ...string) ([]string, error) {
	encoded, err := json.Marshal(got)
	if err != nil {
		return nil, err
	}
	var documents [2]any
	for i, data := range [][]byte{stored, encoded} {
		dec := json.NewDecoder(bytes.NewReader(data))
		dec.UseNumber()
		if err := dec.Decode(&documents[i]); err != nil {
			return nil, err
		}
	}
	return compare("$", documents[0], documents[1], ignore), nil
}

func compare(path string, stored, got any, ignore []string) (lost []string) {
	switch stored := stored.(type) {
	case nil:
	case map[string]any:
		fields, _ := got.(map[string]any)
		for _, key := range slices.Sorted(maps.Keys(stored)) {
			if !slices.Contains(ignore, key) {
				lost = append(lost, compare(path+"."+key, stored[key], fields[key], ignore)...)
			}
		}
	case []any:
		items, _ := got.([]any)
		if len(items) != len(stored) {
			return []string{fmt.Sprintf("%s: %d items, stored %d", path, len(items), len(stored))}
		}
		for i := range stored {
			lost = append(lost, compare(fmt.Sprintf("%s[%d]", path, i), stored[i], items[i], ignore)...)
		}
	default:
		if stored != got {
			lost = append(lost, fmt.Sprintf("%s: %v, stored %v", path, got, stored))
		}
	}
	return lost
}
