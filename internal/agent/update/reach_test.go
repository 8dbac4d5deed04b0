package update

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// inDir runs a shell script in a directory.
func inDir(t *testing.T, dir, script string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

// storeUpdateOf stores the update of some packages on a host with some services.
func storeUpdateOf(t *testing.T, u *Updater, services []restart.Service, names ...string) converge.InstalledSet {
	t.Helper()
	var s stored
	for _, name := range names {
		s.Changes = append(s.Changes, pkgmgr.Change{Package: packages.Package{Name: name}})
	}
	s.Usages, s.Restarting, s.Languages = usagesOf(services), restarting(s.Transaction, services), languagesOf(services)
	u.store = newStore(t.TempDir())
	tx, err := u.store.put(s, nil)
	if err != nil {
		t.Fatal(err)
	}
	return converge.InstalledSet{Tx: tx}
}

// knownNeeds has what each service needs beyond its own and its mapped packages.
type knownNeeds struct {
	Origins
	of map[string][]string
}

func (k knownNeeds) Needs(_ context.Context, service string, own, used []string) ([]string, error) {
	if _, known := k.of[service]; !known {
		return nil, errors.New("cannot read its start script")
	}
	return slices.Concat(own, used, k.of[service]), nil
}

func TestUnrelated(t *testing.T) {
	u := &Updater{Host: Host{Origins: knownNeeds{of: map[string][]string{"shop.service": {"jq", "perl-base"}, "cart.service": {"editor"}, "db.service": nil}}}}
	set := storeUpdateOf(t, u, []restart.Service{
		{Unit: "shop.service", Unprivileged: true, Owners: []string{"shop"}, Uses: []string{"libc"}, Language: restart.Python},
		{Unit: "cart.service", Unprivileged: true},
		{Unit: "hidden.service", Unprivileged: true},
		{Unit: "db.service", Owners: []string{"db"}, Uses: []string{"libdb"}, RestartedBy: []string{"db-tools"}},
		{Unit: "user@1000.service/game.service", Uses: []string{"libgame"}},
	}, "shop", "libc", "jq", "python3-yaml", "libjson-perl", "ruby-json", "db", "libdb", "db-tools", "libgame", "editor")
	for services, want := range map[string]string{
		"shop.service":              "editor libgame ruby-json",
		"shop.service cart.service": "libgame ruby-json",
		"shop.service db.service":   "", // root's
		"hidden.service":            "",
		"new.service":               "",
	} {
		if got := strings.Join(u.Unrelated(t.Context(), []converge.InstalledSet{set}, strings.Fields(services)...), " "); got != want {
			t.Errorf("%s: got %q, want %q", services, got, want)
		}
	}
}

func TestStartFiles(t *testing.T) {
	dir := t.TempDir()
	inDir(t, dir, `mkdir lib work
printf '. $(dirname $0)/lib/common.sh\nsort --version; exec ./serve\n' >start
echo 'x=$(uniq </dev/null)' >lib/common.sh
printf '#!/bin/sh\ntac\n' >work/serve
printf '#!/bin/sh\nwc\n' >work/status
echo 'factor' >work/app.log`)
	command := func(argv string) string {
		return fmt.Sprintf("ExecStart={ path=%s ; argv[]=%s ; ignore_errors=no ; status=0/0 }\n", strings.Fields(argv)[0], argv)
	}
	files, err := startFiles(command("/bin/sh -e "+dir+"/start "+dir+"/work/app.log")+command("/bin/sh -c head -1"), dir+"/work")
	for name, want := range map[string]bool{"sort": true, "uniq": true, "tac": true, "head": true, "factor": false, "wc": false} {
		if got := slices.Contains(files, "/usr/bin/"+name); got != want || err != nil {
			t.Errorf("%s is among the files: %v, want %v (%v)", name, got, want, err)
		}
	}
	for _, argv := range []string{dir + "/missing", "/bin/sh " + dir + "/missing"} {
		if files, err := startFiles(command(argv), ""); err == nil {
			t.Errorf("%s: got %v, want an error", argv, files)
		}
	}
}

func TestStampShowsWhatOthersChange(t *testing.T) {
	for change, same := range map[string]bool{
		":":                                 true,
		"echo 2 >ld.so.cache":               true,
		"echo same >generated":              true,
		"echo 2 >a.conf.dpkg-dist":          true,
		"echo 2 >web.conf; old web.conf":    true, // as its package unpacks it
		"rm web.conf":                       true,
		"echo 2 >web.conf":                  false,
		"echo 2 >a.conf":                    false,
		"echo 2 >a.conf; old a.conf":        false,
		"rm a.conf":                         false,
		"chmod 600 generated":               false,
		"echo 2 >../srv/1/site.conf":        false,
		"ln -sfn 2 ../srv/current":          false,
		"echo 2 >../srv/2/not-in-use.conf":  true,
		"mkdir d; echo 2 >d/in-a-directory": false,
	} {
		root := t.TempDir()
		const helpers = `old() { touch -d 2001-01-01 $1; }; `
		inDir(t, root, `mkdir -p etc srv/1 srv/2 usr/bin var/lib/dpkg; echo 1 | tee usr/bin/apt-get var/lib/dpkg/status etc/a.conf srv/1/site.conf srv/2/site.conf
ln -s 1 srv/current; ln -s ../srv/current etc/sites`)
		owners := func(context.Context, string, ...string) (string, error) { return "web: /etc/web.conf\n", nil }
		u := &Updater{Host: Host{Root: root, Ask: owners}}
		set := storeUpdateOf(t, u, nil, "web")
		prepared := time.Now()
		if err := os.Chtimes(filepath.Join(u.store.dir, set.Tx), prepared, prepared); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Millisecond) // file times come from a coarse clock
		inDir(t, root+"/etc", helpers+"echo 1 | tee web.conf ld.so.cache; old web.conf; echo same >generated")
		before := u.Stamp(t.Context(), set, []string{"/etc"})
		inDir(t, root+"/etc", helpers+change)
		if after := u.Stamp(t.Context(), set, []string{"/etc"}); before == "" || (after == before) != same {
			t.Errorf("%s: the stamp went from %q to %q", change, before, after)
		}
	}
}
