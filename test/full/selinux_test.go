package full

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/lab"
)

// enforce labels the guest's files and reboots it with SELinux enforcing. The agent stays off.
// nginx runs unconfined, because the policy does not give it the lab's port.
const enforce = `systemctl disable --now afloat-agent
mkdir -p /etc/default/grub.d
echo 'GRUB_CMDLINE_LINUX="$GRUB_CMDLINE_LINUX security=selinux audit=1 audit_backlog_limit=8192"' >/etc/default/grub.d/selinux.cfg
update-grub
sed -i 's/^SELINUX=.*/SELINUX=enforcing/' /etc/selinux/config
setfiles -F $(printf -- '-e %s ' /usr/lib/modules/*/kernel) /etc/selinux/default/contexts/files/file_contexts /
chcon -R system_u:object_r:modules_object_t:s0 /usr/lib/modules/*/kernel # much faster than setfiles
chcon system_u:object_r:bin_t:s0 /usr/sbin/nginx
rm -f /.autorelabel # a boot without SELinux leaves this request, which systemd's generator may not read
reboot`

// hookDirs are the directories of an administrator's programs.
var hookDirs = []string{"checks.d", "drain.d", "probes.d", "return.d", "veto.d"}

// addHook adds a program that records its SELinux domain and uses the network.
const addHook = `mkdir -p /etc/afloat/%[1]s
printf '#!/bin/sh\necho %[1]s $(ps -o label= $$) >>/var/tmp/hooks\nexec busybox wget -q -O /dev/null http://127.0.0.1:8000/\n' >/etc/afloat/%[1]s/site
chmod 755 /etc/afloat/%[1]s/site`

const selinuxPolicy = "name: %s\ntarget: {%s}\nwaves: [{size: 100%%, soak: 0s}]\nunavailable: 100%%\n"

// TestSelinux runs the packaged agent under Debian's SELinux policy, enforcing.
func TestSelinux(t *testing.T) {
	f := bootWith(t, 1, map[string]string{"fix": "../../examples/proc-version.patch"}, append(packagesFlags, "--install=selinux-policy-default")...)
	h := f.Hosts()[0]
	for _, dir := range hookDirs {
		f.script(h, fmt.Sprintf(addHook, dir))
	}
	f.reboot(h, enforce)
	f.underSelinux(h)
}

func (f *fleet) underSelinux(h *lab.Host) {
	// The policy denies Debian's own programs a few things. These show without the agent.
	f.newArchive(f.shop("1.0.2", shopWorks)).installShop("1.0.1")
	f.reboot(h, "reboot")
	f.script(h, "systemctl daemon-reload") // runs the generators, whose denials during a boot can miss the journal
	baseline := f.denials(h)
	f.Logf("denials without the agent:\n%s", strings.Join(slices.Sorted(maps.Keys(baseline)), "\n"))

	f.script(h, "systemctl enable --now afloat-agent")
	f.patchWithProbes(h)
	f.Log(f.afloat("host", "check", "-o", "wide", "--timeout", "10m"))
	if hosts := f.afloat("host", "list", "-o", "json"); strings.Contains(hosts, "keys_error") {
		f.Errorf("the agent cannot read the kernel's module keys:\n%s", hosts)
	}
	f.finishes(f.startOnce("1.0.2", fmt.Sprintf(selinuxPolicy, "update", "packages: security")), complete)
	f.runsShop("1.0.2", h)
	other := f.script(h, otherKernel)
	f.finishes(f.rollInto("reboot", other, "unavailable: 100%"), complete)
	if got := f.script(h, "uname -r; getenforce"); got != other+"\nEnforcing" {
		f.Errorf("after the reboot the guest has %q, want %s, enforcing", got, other)
	}

	domain := f.script(h, `tr -d '\0' </proc/$(systemctl show --value --property=MainPID afloat-agent)/attr/current`)
	if got, want := f.script(h, "sort -u /var/tmp/hooks"), strings.Join(hookDirs, " "+domain+"\n")+" "+domain; got != want {
		f.Errorf("the administrator's programs ran as\n%s\nwant\n%s", got, want)
	}
	if added := f.deniedSince(h, baseline); added != "" {
		f.Errorf("afloat caused denials:\n%s", added)
	}
	f.selinuxControls(h, baseline, domain)
}

// patchWithProbes rolls out a live patch, at first with a probe that cannot run.
func (f *fleet) patchWithProbes(h *lab.Host) {
	f.script(h, "chmod -x /etc/afloat/probes.d/site")
	id := f.start(fmt.Sprintf(selinuxPolicy, "live", "live: fix"))
	f.untilRollout(5*time.Minute, id, mentions("health checks cannot run: probes.d: hook /etc/afloat/probes.d/site is not an executable file"))
	if loaded := f.script(h, "ls /sys/kernel/livepatch; chmod +x /etc/afloat/probes.d/site"); loaded != "" {
		f.Errorf("%s was loaded although a probe could not run", loaded)
	}
	f.finishes(id, complete)
	f.script(h, "grep 'patched while running' /proc/version")
	if ignored := f.script(h, "journalctl --unit afloat-agent | grep 'already fails' || true"); ignored != "" {
		f.Errorf("health checks fail under SELinux:\n%s", ignored)
	}
}

// selinuxControls does what the agent avoids, and expects the test's checks to notice.
func (f *fleet) selinuxControls(h *lab.Host, baseline map[string]string, domain string) {
	// The copy of kmod is a bin_t program, like the agent. A memfd has the type of a file in /dev/shm.
	out := f.script(h, `cp /usr/bin/kmod /usr/local/bin/insmod
cp "$(modinfo --filename dummy)" /dev/shm/dummy.ko
systemd-run --quiet --collect --wait --pipe /usr/local/bin/insmod /dev/shm/dummy.ko 2>&1 || true`)
	added := f.deniedSince(h, baseline)
	if !strings.Contains(out, "Permission denied") || !regexp.MustCompile(`module_load .* scontext=`+domain).MatchString(added) {
		f.Errorf("loading a module from tmpfs printed %q, and these denials are new:\n%s", out, added)
	}
	if got := f.script(h, "systemd-run --quiet --wait /etc/afloat/checks.d/site; tail -1 /var/tmp/hooks"); !strings.Contains(got, ":init_t:") {
		f.Errorf("a script that systemd starts directly runs as %q, so the check of domains proves nothing", got)
	}
}

var denial = regexp.MustCompile(`denied +(\{.*\}).*( scontext=\S+ tcontext=\S+ tclass=\S+)|op=security_\w+ .*`)

// denials returns a log line for each kind of denial, from all of the guest's boots.
func (f *fleet) denials(h *lab.Host) map[string]string {
	f.Helper()
	found := map[string]string{}
	for line := range strings.Lines(f.script(h, "journalctl --sync; journalctl --no-pager --output=cat --grep='avc: +denied|op=security_' || true")) {
		if m := denial.FindStringSubmatch(line); m != nil {
			found[cmp.Or(m[1]+m[2], m[0])] = strings.TrimSpace(line)
		}
	}
	return found
}

// deniedSince returns the denials of a kind that the baseline does not have, one per line.
func (f *fleet) deniedSince(h *lab.Host, baseline map[string]string) string {
	f.Helper()
	found := f.denials(h)
	maps.DeleteFunc(found, func(kind, _ string) bool { return baseline[kind] != "" })
	return strings.Join(slices.Sorted(maps.Values(found)), "\n")
}
