package image

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSourcesOfARelease(t *testing.T) {
	const (
		targets = "http://m/debian bookworm\nhttp://m/debian bookworm\nhttp://m/debian bookworm-backports\nhttp://s/security bookworm-security\n"
		own     = "deb http://m/debian trixie main\ndeb http://s/security trixie-security main\n"
	)
	for kernel, want := range map[string]string{
		"":                            own,
		"debian:6.12.107+deb13-amd64": own,
		"debian:6.1.0-47-amd64": "deb http://m/debian bookworm main\ndeb http://m/debian trixie main\n" +
			"deb http://s/security bookworm-security main\ndeb http://s/security trixie-security main\n",
	} {
		if got := (Lists{releases: Releases["13"].suppliers(kernel)}).sources(targets); got != want {
			t.Errorf("kernel %q: got\n%swant\n%s", kernel, got, want)
		}
	}
}

func TestRecipeOfARelease(t *testing.T) {
	r := recipe{codename: "trixie", aptConfig: "/it's/apt.conf"}
	if script := r.script(); strings.Contains(script, "os-release") || !strings.Contains(script, "\nVERSION_CODENAME=trixie\nexport APT_CONFIG='/it'\\''s/apt.conf'\n") {
		t.Errorf("the script does not select the release:\n%s", script)
	}
	if r.path("d") == (recipe{}).path("d") {
		t.Error("two releases share an image")
	}
}

func TestUpdateLeavesTheSourcesOfAReaderAlone(t *testing.T) {
	l := Lists{dir: t.TempDir()}
	if err := l.configure("old\n"); err != nil {
		t.Fatal(err)
	}
	reader, err := os.Open(filepath.Join(l.dir, "sources.list"))
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if err := l.configure("new\n"); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(reader); err != nil || string(got) != "old\n" {
		t.Errorf("the file was changed in place: read %q, %v", got, err)
	}
}
