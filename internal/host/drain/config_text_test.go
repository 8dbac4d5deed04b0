package drain

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestConfigWithByteOrderMark(t *testing.T) {
	path := filepath.Join(t.TempDir(), ConfigFile)
	if err := os.WriteFile(path, []byte("\ufeff{\"units\": [\"a.service\"]}\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if c, err := ReadConfig(path); err != nil || !slices.Equal(c.Units, []string{"a.service"}) {
		t.Errorf("got %+v, %v", c, err)
	}
}
