package probe

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// serviceHost has a made-up /proc and dpkg database. Its services have run since the machine booted.
func serviceHost(t *testing.T) *Host {
	t.Helper()
	h := &Host{Root: t.TempDir()}
	for _, file := range []string{"var/lib/dpkg/status", "usr/bin/apt-get", "usr/lib/libssl.so.3", "usr/sbin/nginx", "lib/systemd/system/mail.service"} {
		write(t, filepath.Join(h.Root, file), "x", 0o644)
	}
	write(t, filepath.Join(h.Root, "usr/bin/python3.11"), "x", 0o644)
	inode, err := exec.Command("stat", "-c", "%i", filepath.Join(h.Root, "usr/bin/python3.11")).Output()
	if err != nil {
		t.Fatal(err)
	}
	const oldSSL = "7f00-7f10 r-xp 00000000 fe:01 123 /usr/lib/libssl.so.3 (deleted)\n"
	python := "5500-5510 r-xp 00000000 fe:01 " + strings.TrimSpace(string(inode)) + " /usr/bin/python3.11\n"
	for pid, p := range map[string]struct{ group, maps string }{
		"1":  {"/init.scope", ""},
		"10": {"/system.slice/nginx.service", oldSSL},
		"11": {"/system.slice/shop.service", python},
		"12": {"/system.slice/mail.service", ""},
		"13": {"/system.slice/backup.service", oldSSL},
		"14": {"/user.slice/user-1000.slice/user@1000.service/app.slice/bot.service", oldSSL},
		"15": {"/user.slice/user-1000.slice/user@1000.service/app.slice/fresh.service", ""},
		"16": {"/user.slice/user-0.slice/session-1.scope", oldSSL},
		"18": {"/lxc.payload.web/system.slice/mail.service", oldSSL},
		"17": {"/system.slice/docker-12.scope/system.slice/inner.service", oldSSL},
	} {
		write(t, filepath.Join(h.Root, "proc", pid, "cgroup"), "0::"+p.group+"\n", 0o644)
		write(t, filepath.Join(h.Root, "proc", pid, "maps"), p.maps, 0o644)
	}
	write(t, filepath.Join(h.Root, "var/lib/dpkg/info/base-files.md5sums"), "", 0o644)
	answers := said(map[string]string{
		"dpkg-query": "libssl3:amd64: /usr/lib/libssl.so.3\nmail: /lib/systemd/system/mail.service\n",
		"systemctl show": strings.ReplaceAll("Id=nginx.service\n+\nId=shop.service\n+\nId=mail.service\nFragmentPath=/lib/systemd/system/mail.service\n+\nId=backup.service\nType=oneshot\n+",
			"+", "LoadState=loaded\nActiveState=active\n"),
	})
	h.Ask = func(ctx context.Context, name string, args ...string) (string, error) {
		if name == "/usr/bin/perl" {
			return boot.Here(ctx, name, args...)
		}
		return answers(ctx, name, args...)
	}
	return h
}

func staleOf(t *testing.T, h *Host, rules restart.Rules, since time.Time) string {
	t.Helper()
	all, err := h.Services(t.Context(), rules, since)
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	for _, s := range all {
		if s.Stale != "" {
			found = append(found, strings.TrimSpace(fmt.Sprint(s.Unit, " ", s.Stale, " ", s.StaleBy, " ", s.Exempt)))
		}
	}
	return strings.Join(found, "\n")
}

func TestWhyServicesAreStale(t *testing.T) {
	h := serviceHost(t)
	mapped := "backup.service file /usr/lib/libssl.so.3 restart-job\nnginx.service file /usr/lib/libssl.so.3\nuser@1000.service/bot.service file /usr/lib/libssl.so.3 restart-user-unit"
	if got := staleOf(t, h, restart.Rules{}, time.Time{}); got != mapped {
		t.Errorf("got:\n%s", got)
	}
	began := time.Now().Add(20 * time.Millisecond) // later than the coarse times of the files so far
	time.Sleep(40 * time.Millisecond)
	if got := staleOf(t, h, restart.Rules{}, began); got != "" {
		t.Errorf("an update that changed nothing has made stale:\n%s", got)
	}
	for _, name := range []string{"python3-django", "mail", "geoip-database"} {
		write(t, filepath.Join(h.Root, "var/lib/dpkg/info", name+".list"), "", 0o644)
	}
	rules := restart.Rules{Always: []restart.Trigger{{Unit: "nginx", Packages: []string{"geoip-*"}}}}
	if got := staleOf(t, h, rules, began); got != "mail.service package mail\nnginx.service rule geoip-database\nshop.service module python3-django" {
		t.Errorf("got:\n%s", got)
	}
}

func TestDependentsWithoutProcessesAreDescribed(t *testing.T) {
	h := serviceHost(t)
	others := h.Ask
	shown := map[string]string{"nginx.service": "RequiredBy=web.target", "web.target": "ConsistsOf=exports.service", "exports.service": "Type=oneshot"}
	h.Ask = func(ctx context.Context, name string, args ...string) (text string, err error) {
		if name != "systemctl" {
			return others(ctx, name, args...)
		}
		for _, unit := range args[3:] {
			text += "Id=" + unit + "\nLoadState=loaded\nActiveState=active\n" + shown[unit] + "\n\n"
		}
		return text, nil
	}
	all, err := h.Services(t.Context(), restart.Rules{}, time.Time{})
	left := restart.Rules{Never: []string{"exports"}}.Needed(all).Left
	if !slices.Contains(left, restart.Left{Unit: "nginx.service", Code: reason.RestartPropagates}) || err != nil {
		t.Errorf("got %v, %v", left, err)
	}
}

func TestNeedrestartOverrides(t *testing.T) {
	if _, err := os.Stat("/usr/bin/perl"); err != nil || testing.Short() {
		t.Skip("needs perl")
	}
	h := serviceHost(t)
	dir := filepath.Join(h.Root, "etc/needrestart")
	write(t, filepath.Join(h.Root, "usr/bin/perl"), "", 0o755)
	write(t, filepath.Join(dir, "needrestart.conf"), `$nrconf{override_rc} = {qr(^docker) => 0, qr(^network) => 0, qr(^mail) => 0, qr(^shop) => 1};`, 0o644)
	write(t, filepath.Join(dir, "conf.d/own.conf"), `$nrconf{override_rc}{qr(^containerd)} = 0; push @{$nrconf{blacklist_rc}}, qr(^queue-\d+\.service$);`, 0o644)
	units := []string{"containerd.service", "docker.service", "mail.service", "networkd-dispatcher.service", "queue-7.service", "shop.service"}
	got, err := new(needrestartCache).of(t.Context(), h, units)
	want := "map[containerd.service:restart-needrestart docker.service:restart-unsafe mail.service:restart-needrestart " +
		"networkd-dispatcher.service:restart-unsafe queue-7.service:restart-needrestart shop.service:]"
	if fmt.Sprint(got) != want || err != nil {
		t.Errorf("got %v, %v", got, err)
	}
	write(t, filepath.Join(dir, "conf.d/own.conf"), `$nrconf{override_rc}{`, 0o644)
	if _, err := new(needrestartCache).of(t.Context(), h, units); err == nil {
		t.Error("a broken file exempts nothing, in silence")
	}
}

func TestLinesThatTellOfACrash(t *testing.T) {
	pattern := regexp.MustCompile(crashLines(reporters...))
	for line, want := range map[string]bool{
		"Segmentation fault":    true,
		"Aborted (core dumped)": true,
		"/usr/bin/run: line 3:   812 Segmentation fault      worker":                                                  true,
		"2026/12/30 11:45:28 [alert] 7#7: worker process 9 exited on signal 11 (core dumped)":                         true,
		"[2026-12-30 11:45:28 +0000] [7] [ERROR] Worker (pid:9) was sent SIGSEGV!":                                    true,
		"[2026-12-30 11:45:28 +0000] [7] [WARNING] Worker with pid 9 was terminated due to signal 11":                 true,
		"[30-Dec-2026 11:45:28] WARNING: [pool www] child 9 exited on signal 11 (SIGSEGV) after 2 seconds from start": true,
		"[WARNING] [pool www] child 2951 exited on signal 11 (SIGSEGV) after 2 seconds from start":                    true,
		"2026/12/30 11:45:28 [alert] 7#7: worker process 9 exited on signal 9":                                        false,
		"[2026-12-30 11:45:28 +0000] [7] [ERROR] Worker (pid:9) was sent code 139!":                                   true,
		"run: line 3:   812 Floating point exceptionworker":                                                           true,
		"Aborted connection 12 to db: 'shop'":                                                                         false,
		`192.0.2.9 - - "GET / HTTP/1.1" 200 "Segmentation fault"`:                                                     false,
	} {
		if pattern.MatchString(line) != want {
			t.Errorf("%q: want %v", line, want)
		}
	}
}

func TestMountsThatAreReplacedAreNoLoss(t *testing.T) {
	h := &Host{Root: t.TempDir()}
	var shown string
	for _, name := range []string{"snap/core/3", "images/app/3", "srv/data"} {
		file := "/etc/systemd/system/" + strings.ReplaceAll(name, "/", "-") + ".mount"
		write(t, filepath.Join(h.Root, file), "", 0o644)
		shown += fmt.Sprintf("Id=%s\nActiveState=active\nWhere=/%s\nFragmentPath=%s\n\n", filepath.Base(file), name, file)
	}
	h.Ask = said(map[string]string{"systemctl show": shown, "list-units": ""})
	before, err := h.State(t.Context())
	if err := errors.Join(err, os.Remove(filepath.Join(h.Root, "etc/systemd/system/images-app-3.mount"))); err != nil {
		t.Fatal(err)
	}
	if got := verdict.Describe(State{}.Since(before.WithoutRetiredMounts())); got != "/srv/data is no longer mounted" {
		t.Errorf("got %s", got)
	}
}
