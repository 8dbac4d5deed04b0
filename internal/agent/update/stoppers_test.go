package update

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/host/pkgdb"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/host/scriptlog"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
)

func TestAStopIsAPackagesOnlyWhileItsScriptRuns(t *testing.T) {
	now := time.Now()
	span := func(name string, from, to time.Duration) scriptlog.Span {
		return scriptlog.Span{Package: name, From: now.Add(-from * time.Second), To: now.Add(-to * time.Second)}
	}
	// The update has db and tool. php only has a trigger. The script of tool has a command that stops mail.
	timeline := scriptlog.Timeline{span(scriptlog.Unknown, 90, 85), span("db", 80, 75), span("db", 70, 60), span("tool", 60, 30), span("php", 30, 20)}
	for name, c := range map[string]struct {
		service   unit.Service
		requested bool
		want      string
	}{
		"before the package is unpacked":     {service("db", unit.Stopped, 78), true, "halted [db]"},
		"by the script that has started it":  {aged(service("db", unit.Stopped, 62), 65), true, "halted [db]"},
		"while the log says nothing":         {service("db", unit.Stopped, 88), true, "halted [db]"},
		"a backup during a later script":     {aged(service("db", unit.Stopped, 58), 65), true, "foreign [db]"},
		"a backup after the last script":     {aged(service("db", unit.Stopped, 5), 65), true, "foreign [db]"},
		"a backup that ends with an error":   {aged(service("db", unit.Failed, 58), 65), true, "foreign [db]"},
		"a backup by the service's own tool": {aged(service("db", unit.Stopped, 40), 65), false, "foreign [db]"},
		"a backup without a restart before":  {service("db", unit.Stopped, 40), true, "foreign [db]"},
		"an old process that exits":          {service("db", unit.Stopped, 40), false, "halted [db]"},
		"a new process that exits at once":   {aged(service("db", unit.Stopped, 58), 62), false, "failed [db]"},
		"by its own trigger":                 {service("php", unit.Stopped, 25), true, "halted [php]"},
		"by a script that names it":          {service("mail", unit.Stopped, 40), true, "halted [mail]"},
		"by a script that was known to":      {service("pg@main", unit.Stopped, 40), true, "followed [pg@main]"},
		"a backup of that service":           {service("pg@main", unit.Stopped, 25), true, "foreign [pg@main]"},
		"after that script":                  {service("mail", unit.Stopped, 25), true, "foreign [mail]"},
		"during a script that does not":      {service("web", unit.Stopped, 40), true, "foreign [web]"},
	} {
		c.service.Seen = now
		u, h := newBusyHost([]unit.Service{c.service})
		h.ends[c.service.Name] = unit.End{Requested: c.requested, Age: c.service.Left}
		u.store, u.Root = newStore(t.TempDir()), dpkgRoot(t, "tool:amd64.postinst", "# systemctl stop web\nsystemctl stop 'mail'\nsystemctl reload web\n")
		u.Ask = func(context.Context, string, ...string) (string, error) { return "", os.ErrNotExist }
		u.noteStoppers([]restart.Service{{Unit: "pg@main", StoppedBy: []string{"tool"}}})
		u.scripts.Store(&scriptRuns{timeline: timeline})
		before := stored{Transaction: pkgmgr.Transaction{Changes: []pkgmgr.Change{{Package: packages.Package{Name: "db"}}, {Package: packages.Package{Name: "tool"}}}}}
		before.Active = []string{c.service.Name}
		tx, err := u.store.put(before, nil)
		if err != nil {
			t.Fatal(err)
		}
		d, err := u.Downs(t.Context(), converge.InstalledSet{Tx: tx}, Scope{Running: 100 * time.Second, Changing: 90 * time.Second})
		if err != nil || summary(d) != c.want {
			t.Errorf("%s: got %q (%v), want %q", name, summary(d), err, c.want)
		}
	}
}

func TestStopCommandsAreReadInTheirUsualForms(t *testing.T) {
	for script, want := range map[string]bool{
		"deb-systemd-invoke stop 'mail.service' >/dev/null || true": true,
		"systemctl stop mail>/dev/null":                             true,
		"/etc/init.d/mail stop":                                     true,
		"for s in web mail; do\n systemctl stop $s\ndone":           true,
		"systemctl stop \\\n mail":                                  true,
		"for s in mail; do\n echo $s\ndone\nsystemctl stop web":     false,
		"for s in mail; do\n echo done\n systemctl stop $s\ndone":   true,
		"systemctl restart mail":                                    false,
	} {
		database := pkgdb.Database{Root: dpkgRoot(t, "tool.prerm", script), Format: packages.Deb}
		if got := namesUnit(database.StopWords(t.Context(), []string{"tool"}), "mail.service"); got != want {
			t.Errorf("%q stops mail: got %t", script, got)
		}
	}
}

func TestANewDirectoryChangesTheStamp(t *testing.T) {
	u := &Updater{store: newStore(t.TempDir()), Host: Host{Root: dpkgRoot(t, "tool.prerm", "")}}
	u.Ask = func(context.Context, string, ...string) (string, error) { return "", nil }
	tx, err := u.store.put(stored{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	stamp := func() string { return u.Stamp(t.Context(), converge.InstalledSet{Tx: tx}, []string{"/srv/site"}) }
	before := stamp()
	if err := os.MkdirAll(filepath.Join(u.Root, "srv/site"), 0o755); err != nil {
		t.Fatal(err)
	}
	if after := stamp(); before == "" || after == before {
		t.Errorf("the stamps are %q and %q", before, after)
	}
}

// dpkgRoot returns the root directory of a Debian host with one maintainer script.
func dpkgRoot(t *testing.T, script, text string) string {
	t.Helper()
	root := t.TempDir()
	for name, content := range map[string]string{"var/lib/dpkg/status": "Package: tool\n", "usr/bin/apt-get": "#!/bin/sh\n", "var/lib/dpkg/info/" + script: text} {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return root
}
