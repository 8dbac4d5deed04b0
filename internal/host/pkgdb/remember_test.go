package pkgdb

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"testing"
)

func TestRememberingAsksAgainAfterAChange(t *testing.T) {
	root, calls := t.TempDir(), 0
	dir := filepath.Join(root, "var/lib/dpkg")
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	replace := func(name string) {
		must(os.WriteFile(dir+"/new", nil, 0o644))
		must(os.Rename(dir+"/new", filepath.Join(dir, name)))
	}
	must(os.MkdirAll(dir+"/updates", 0o755))
	replace("status")
	ask := Remembering(root, func(context.Context, string, ...string) (string, error) {
		calls++
		return strconv.Itoa(calls), nil
	})
	for i, step := range []struct{ replaced, option, want string }{
		{"", "--show", "1"}, {"", "--show", "1"}, {"", "--status", "2"}, {"", "--listfiles", "3"}, {"", "--listfiles", "4"},
		{"status", "--show", "5"}, {"", "--status", "6"}, {"", "--show", "5"},
		{"updates/0000", "--show", "7"}, {"", "--show", "8"},
	} {
		if step.replaced != "" {
			replace(step.replaced)
		}
		if got, err := ask(t.Context(), "dpkg-query", step.option); got != step.want || err != nil {
			t.Errorf("step %d: got the answer of call %s (%v), want that of %s", i, got, err, step.want)
		}
	}
}
