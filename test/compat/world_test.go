package compat

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// releases are the commits that users may run, oldest first.
var releases = []string{"dafb397", "5654a0f", "6429702a", "85ca80ef", "2452c9b0", "e6623aac"}

// since returns a release and those after it.
func since(release string) []string { return releases[slices.Index(releases, release):] }

// The first releases that have lists of their interfaces, reboots, package updates, and key rotations.
const firstListed, firstWithReboots, firstWithPackages, firstWithRotation = "5654a0f", "5654a0f", "6429702a", "6429702a"

// full reports whether the slow tests run too, as in `make compat`.
func full() bool { return os.Getenv("AFLOAT_COMPAT") != "" }

func today(t *testing.T) programs { return programs{dir: filepath.Dir(look(t, "afloat"))} }

// programsOf returns the programs of a release, or of "today".
func programsOf(t *testing.T, name string) programs {
	if name == "today" {
		return today(t)
	}
	return built(t, name)
}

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
	w.serveAt(https, "127.0.0.1:0")
	return https
}

func (w *world) serveAt(https, nats string) (kill func()) {
	w.t.Helper()
	kill = w.run(w.server, "afloat", "server", "--state", "st", "--advertise", "127.0.0.1", "--listen", https, "--listen-nats", nats)
	w.until("the server to answer", func() bool { _, err := w.try("hosts"); return err == nil })
	return kill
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
