package probe

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestParseBusRows(t *testing.T) {
	for reply, want := range map[string]string{
		"a(su) 0\n":                          `[]`,
		`a(su) 2 "" 1 "a b" 2`:               `[["" "1"] ["a b" "2"]]`,
		`a(su) 1 "Ada\'s \"x\" \303\244" 1`:  `[["Ada's \"x\" ä" "1"]]`,
		`a(ss) 1 "ends in \\" "\\\' and \n"`: `[["ends in \\" "\\' and \n"]]`,
	} {
		if rows, err := parseBusRows(reply, 2); fmt.Sprintf("%q", rows) != want || err != nil {
			t.Errorf("%s: got %q, %v", reply, rows, err)
		}
	}
	for _, reply := range []string{"", "a(su)", `s "x"`, `a(s) 1 "x"`, `a(su) 2 "x" 1`, `a(su) 1 "x"`, `a(su) 1 "x 1`, `a(su) -1`, `a(sv) 0`, `{"type":"a(su)","data":[[]]}`} {
		if rows, err := parseBusRows(reply, 2); err == nil {
			t.Errorf("%s: got %q", reply, rows)
		}
	}
}

func TestObjectionsOnSystemd239(t *testing.T) {
	answers := said(map[string]string{"systemctl show": "Id=systemd-logind.service\nActiveState=active\n",
		"ListInhibitors": "a(ssssuu) 0\n", "ListSessions": "a(susso) 0\n"})
	h := &Host{Root: t.TempDir(), Ask: func(ctx context.Context, name string, args ...string) (string, error) {
		if name == "busctl" && strings.HasPrefix(args[0], "--json") {
			return "", errors.New("busctl: unrecognized option")
		}
		return answers(ctx, name, args...)
	}}
	if got := h.Objections(t.Context(), t.TempDir()); got != nil {
		t.Errorf("an idle host objects: %q", got)
	}
}

func TestSnapRefreshIsNoLoss(t *testing.T) {
	state := func(mounts ...string) State {
		var shown strings.Builder
		for i, where := range mounts {
			fmt.Fprintf(&shown, "Id=m%d.mount\nActiveState=active\nWhere=%s\nFragmentPath=/etc/systemd/system/m%[1]d.mount\n\n", i, where)
		}
		h := &Host{Root: t.TempDir(), Ask: said(map[string]string{"systemctl show": shown.String(), "list-units": ""})}
		s, err := h.State(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	before := state("/snap/core22/1122", "/snap/core22/1380", "/var/lib/snapd/snap/lxd/7", "/srv/snap/data")
	after := state("/snap/core22/1380", "/snap/core22/1439", "/var/lib/snapd/snap/lxd/8")
	if got := verdict.Describe(after.Since(before)); got != "/srv/snap/data is no longer mounted" {
		t.Errorf("got %q", got)
	}
}

func TestMicrocodeNeedsARebootOnlyWhereOneLoadsIt(t *testing.T) {
	const intel, amd, guest = "vendor_id\t: GenuineIntel\nflags\t\t: fpu", "vendor_id\t: AuthenticAMD\nflags\t\t: fpu", " hypervisor lahf_lm"
	marked := map[string]string{"run/reboot-required": "", "run/reboot-required.pkgs": "intel-microcode\nlibc6\n"}
	for _, c := range []struct {
		name, cpu, installed string
		rpm, beforeBoot      bool
		files                map[string]string
		want                 string
	}{
		{name: "Debian", cpu: intel, installed: "intel-microcode amd64-microcode curl", want: "intel-microcode"},
		{name: "Debian on AMD", cpu: amd, installed: "intel-microcode amd64-microcode", want: "amd64-microcode"},
		{name: "rebooted since", cpu: intel, installed: "intel-microcode", beforeBoot: true},
		{name: "RHEL", cpu: intel, rpm: true, installed: "microcode_ctl linux-firmware", want: "microcode_ctl"},
		{name: "RHEL, rebooted since", cpu: intel, rpm: true, installed: "microcode_ctl", beforeBoot: true},
		{name: "RHEL on AMD", cpu: amd, rpm: true, installed: "microcode_ctl linux-firmware", files: map[string]string{"usr/lib/firmware/amd-ucode/x": ""}, want: "linux-firmware"},
		{name: "virtual machine", cpu: intel + guest, installed: "intel-microcode"},
		{name: "Xen's control domain", cpu: intel + guest, installed: "intel-microcode", files: map[string]string{"proc/xen/capabilities": "control_d\n"}, want: "intel-microcode"},
		{name: "container", cpu: intel, installed: "intel-microcode", files: map[string]string{"run/systemd/container": "lxc"}},
		{name: "Ubuntu", cpu: intel, installed: "intel-microcode", files: marked, want: "intel-microcode libc6"},
		{name: "Ubuntu in a virtual machine", cpu: intel + guest, installed: "intel-microcode", files: marked, want: "libc6"},
	} {
		t.Run(c.name, func(t *testing.T) {
			h, at, listing := &Host{Root: t.TempDir()}, time.Now(), ""
			if c.beforeBoot {
				at = bootedAt().Add(-time.Minute)
			}
			files := []string{"var/lib/dpkg/status", "usr/bin/apt-get"}
			if c.rpm {
				files = []string{"usr/bin/dnf"}
			}
			for _, file := range files {
				write(t, filepath.Join(h.Root, file), "x", 0o644)
			}
			for name := range strings.FieldsSeq(c.installed) {
				listing += fmt.Sprintln(name, at.Unix())
				list := filepath.Join(h.Root, "var/lib/dpkg/info", name+".list")
				write(t, list, "", 0o644)
				if err := os.Chtimes(list, at, at); err != nil {
					t.Fatal(err)
				}
			}
			for file, text := range c.files {
				write(t, filepath.Join(h.Root, file), text, 0o644)
			}
			write(t, filepath.Join(h.Root, "proc/cpuinfo"), c.cpu+"\n", 0o644)
			h.Ask = said(map[string]string{"rpm --query --all": listing})
			if p, err := h.Pending(t.Context(), "6.1.0-55-amd64"); strings.Join(p.Reboot, " ") != c.want || err != nil {
				t.Errorf("got %q, %v; want %q", p.Reboot, err, c.want)
			}
		})
	}
}

func TestDefaultServicesOfDistributions(t *testing.T) {
	for _, c := range []struct {
		unit, refuses string
		left          reason.Code
		reboot        bool
	}{
		{"unattended-upgrades.service", "no", reason.RestartUnsafe, false},
		{"auditd.service", "yes", reason.RestartByReboot, true},
		{"auditd.service", "no", "", false},
		{"ledger.service", "yes", reason.RestartRefused, false},
	} {
		h := &Host{Root: t.TempDir(), Ask: said(map[string]string{
			"systemctl show": "Id=" + c.unit + "\nLoadState=loaded\nActiveState=active\nRefuseManualStop=" + c.refuses + "\n"})}
		write(t, filepath.Join(h.Root, "proc/10/cgroup"), "0::/system.slice/"+c.unit+"\n", 0o644)
		write(t, filepath.Join(h.Root, "proc/10/maps"), "7f00-7f10 r-xp 00000000 fe:01 123 /usr/lib/libssl.so.3 (deleted)\n", 0o644)
		write(t, filepath.Join(h.Root, "usr/lib/libssl.so.3"), "x", 0o644)
		all, err := h.Services(t.Context(), restart.Rules{}, time.Time{})
		want := restart.Outcome{Left: []restart.Left{{Unit: c.unit, Code: c.left}}}
		if c.left == "" {
			want = restart.Outcome{Restart: []string{c.unit}}
		}
		if got := (restart.Rules{}).Needed(all); !got.Equal(want) || err != nil {
			t.Errorf("%+v: got %+v, %v", c, got, err)
		}
		if p, err := h.Pending(t.Context(), "6.1.0-55-amd64"); p.NeedsReboot() != c.reboot || err != nil {
			t.Errorf("%+v: pending %+v, %v", c, p, err)
		}
	}
}

func TestAuditdOfAReleasedAgent(t *testing.T) {
	for system, restarts := range map[string]int{"rhel": 0, "debian": 1} {
		r := wire.Report{Facts: wire.Facts{OS: system}, Pending: wire.Pending{Restart: []string{"auditd.service"}}}
		if got := (restart.Rules{}).Needed(r.RunningServices()); len(got.Restart) != restarts {
			t.Errorf("%s: got %+v", system, got)
		}
	}
}
