package input

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func write(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestSizeIsCheckedBeforeReading(t *testing.T) {
	path := write(t, "")
	if err := os.Truncate(path, 8<<30); err != nil {
		t.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := Bytes(path, 64<<20)
	runtime.ReadMemStats(&after)
	if err == nil || err.Error() != path+" is too large (limit: 67108864 bytes)" {
		t.Errorf("got %v", err)
	}
	if used := after.TotalAlloc - before.TotalAlloc; used > 1<<20 {
		t.Errorf("allocated %d bytes", used)
	}
}

func TestLimitIsExact(t *testing.T) {
	for content, fits := range map[string]bool{"1234": true, "12345": false} {
		_, fileErr := Text(write(t, content), 4)
		_, streamErr := TextFrom(strings.NewReader(content), "standard input", 4)
		if (fileErr == nil) != fits || (streamErr == nil) != fits {
			t.Errorf("%q: file: %v; stream: %v", content, fileErr, streamErr)
		}
	}
}

func TestEndlessDevice(t *testing.T) {
	_, err := Bytes("/dev/zero", 1000)
	if _, ok := errors.AsType[*TooLargeError](err); !ok {
		t.Errorf("got %v", err)
	}
}

func TestSecret(t *testing.T) {
	for _, content := range []string{"abc", "\ufeffabc\r\n", "\xff\xfea\x00b\x00c\x00\r\x00\n\x00"} {
		if got, err := Secret(write(t, content)); got != "abc" || err != nil {
			t.Errorf("%q: got %q, %v", content, got, err)
		}
	}
	if _, err := Secret(filepath.Join(t.TempDir(), "missing")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
}
