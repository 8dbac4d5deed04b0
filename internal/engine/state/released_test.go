package state

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/afloat-project/afloat/test/compat/compattest"
)

// TestFieldsOfLastRelease reads records and snapshots in which every optional field is set.
func TestFieldsOfLastRelease(t *testing.T) {
	for name, decodes := range map[string]func(testing.TB, []byte){
		"record.json":   compattest.Decodes[Record],
		"snapshot.json": compattest.Decodes[snapshot],
	} {
		files, err := filepath.Glob("../../../test/compat/testdata/fields-*/" + name)
		if err != nil || len(files) == 0 {
			t.Fatalf("no fixture has %s: %v", name, err)
		}
		for _, file := range files {
			stored, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			decodes(t, stored)
		}
	}
}
