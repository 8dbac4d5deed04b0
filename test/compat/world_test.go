package compat

import (
	"os"
	"path/filepath"
	"testing"
)

// releases are the commits that users may run.
var releases = []string{"dafb397", "5654a0f"}

// full reports whether the slow tests run too, as in `make compat`.
func full() bool { return os.Getenv("AFLOAT_COMPAT") != "" }

func today(t *testing.T) programs { return programs{dir: filepath.Dir(look(t, "afloat"))} }

func newWorld(t *testing.T, p programs) *world {
	return &world{t: t, dir: t.TempDir(), server: p, agent: p}
}

func (w *world) write(name string, data []byte) {
	w.t.Helper()
	check(w.t, os.WriteFile(filepath.Join(w.dir, name), data, 0o644))
}

func (w *world) read(name string) []byte {
	w.t.Helper()
	data, err := os.ReadFile(filepath.Join(w.dir, name))
	check(w.t, err)
	return data
}

// serve starts the server on the state directory st and returns its HTTPS address.
func (w *world) serve() string {
	w.t.Helper()
	https := free(w.t)
	w.run(w.server, "afloat", "server", "--state", "st", "--advertise", "127.0.0.1", "--listen", https, "--listen-nats", "127.0.0.1:0")
	w.until("the server to answer", func() bool { _, err := w.try("hosts"); return err == nil })
	return https
}

// unpack extracts a fixture into the world's directory.
func (w *world) unpack(archive string) {
	w.t.Helper()
	_, err := sh("testdata", `tar xzf "$1" --no-same-owner -C "$2"`, archive, w.dir)
	check(w.t, err)
}

// json returns the standard output of a command that is run with -o json.
func (w *world) json(args ...string) []byte {
	w.t.Helper()
	cmd := w.command(w.server, "afloat", append(args, "-o", "json")...)
	cmd.Stderr = w.t.Output()
	out, err := cmd.Output()
	if err != nil {
		w.t.Fatalf("afloat %v: %v", args, err)
	}
	return out
}
