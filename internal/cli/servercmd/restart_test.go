package servercmd

import (
	"fmt"
	"os"
	"testing"
)

func TestPipesAmongArguments(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = r.Close(), w.Close() })
	pipe := fmt.Sprintf("/dev/fd/%d", r.Fd())
	for arg, want := range map[string]bool{pipe: true, "--config=" + pipe: true, "--config": false, "--state=" + t.TempDir(): false} {
		if got := namesPipe(arg); got != want {
			t.Errorf("namesPipe(%q) = %v, want %v", arg, got, want)
		}
	}
}
