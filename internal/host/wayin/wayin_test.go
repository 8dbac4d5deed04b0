package wayin

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/signals"
)

// These tests use stand-ins. TestRegressionsWayIn in test/full has the real sshd, PAM, sudo, systemd and fail2ban.

// files is a host's root directory.
type files struct {
	*testing.T
	root string
}

func (f files) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f files) path(name string) string {
	f.Helper()
	name = filepath.Join(f.root, name)
	f.must(os.MkdirAll(filepath.Dir(name), 0o755))
	return name
}

// edit writes a file as an administrator does. The kernel's own time stamps are too coarse for a test.
func (f files) edit(name, text string) {
	f.Helper()
	f.must(os.WriteFile(f.path(name), []byte(text), 0o644))
	f.must(os.Chtimes(f.path(name), time.Time{}, time.Now()))
}

// install writes a file as a package manager does.
func (f files) install(name, text string) {
	f.Helper()
	f.edit(name, text)
	f.must(os.Chtimes(f.path(name), time.Time{}, time.Now().Add(-time.Hour)))
}

// working returns the first reading of a subject, which must work.
func working(t *testing.T, c Checker, found signals.Readings, name string) signals.Readings {
	t.Helper()
	first := c.Read(t.Context(), signals.Query{}, found.Where(func(r signals.Reading) bool { return r.Name == name }))
	if len(first) != 1 || first[0].State != signals.Works {
		t.Fatalf("%s does not work before the change: %+v; found %+v", name, first, found)
	}
	return first
}

func TestDamagedTargetIsUnknown(t *testing.T) {
	for _, target := range []string{"", "{}", `{"ssh":7}`} {
		got := Checker{}.Read(t.Context(), signals.Query{}, signals.Readings{{Target: target, State: signals.Works}})
		if len(got) != 1 || got[0].State != signals.Unknown {
			t.Errorf("%q: got %+v", target, got)
		}
	}
}
