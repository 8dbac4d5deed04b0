package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/server/attention"
)

// TestAttention plays the script of each kind in the attention table.
func TestAttention(t *testing.T) {
	for _, kind := range attention.Kinds() {
		name := string(kind.Name)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			script, err := os.ReadFile(filepath.Join("testdata", "attention", name+".txt"))
			_, rest, raises := strings.Cut(string(script), "\nexpect raised "+name+"\n")
			if err != nil || !raises || !strings.Contains(rest, "expect ended "+name+"\n") {
				t.Fatalf("the script must expect %s to be raised, and then to have ended: %v", name, err)
			}
			if out, err := playText(t, string(script)); err != nil {
				t.Errorf("%v\n\n%s", err, out)
			}
		})
	}
}

func TestAttentionExpectationsFail(t *testing.T) {
	const stop = "join web 2\n$ afloat stop --all --reason drill\n"
	for want, script := range map[string]string{
		"want one item with stopped":   stop + "off web-1\nwait 1h\nexpect raised stopped\n",
		"after the end of kernel-oops": stop + "expect ended kernel-oops\n",
	} {
		if _, err := playText(t, script); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
