package full

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
)

// expectChecks runs "hosts check", and wants a line for each pattern. It must fail if and only if one of them is a failure.
func (f *fleet) expectChecks(patterns ...string) {
	f.Helper()
	start := time.Now()
	out, err := f.try("hosts", "check", "-o", "wide", "--timeout", "10m")
	f.Logf("after %s:\n%s", time.Since(start).Round(time.Second), out)
	if fails := strings.Contains(strings.Join(patterns, "\n"), "failed:"); fails != (err != nil) {
		f.Errorf("got the error %v, want one: %v", err, fails)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)^" + pattern).MatchString(out) {
			f.Errorf("no line matches %q", pattern)
		}
	}
}

// TestHostCheck checks the packaged agent inside its unit, then breaks one ability after another.
func TestHostCheck(t *testing.T) {
	key := filepath.Join(t.TempDir(), "publisher")
	onlyInASuite(t)
	(&fleet{T: t, env: os.Environ()}).afloat("publisher", "keygen", "-o", key)
	f := boot(t, 1, "--publisher-key", key+".pub")
	h := f.Hosts()[0]
	restart := func(script string) {
		f.script(h, script+"\nsystemctl daemon-reload; systemctl restart afloat-agent")
		f.until(5*time.Minute, `"self_check": {}`, "host", "list", "-o", "json")
	}
	restart(`apt-get -q update # the image has no package lists, which fails the check
mkdir -p /etc/afloat/drain.d /etc/systemd/system/afloat-agent.service.d
printf '#!/bin/sh\ntouch /root/drained\n' >/etc/afloat/drain.d/mark; chmod 755 /etc/afloat/drain.d/mark
printf 'packages: true\nupdates-refresh: 0s\n' >>/etc/afloat/agent.yaml`)

	const state = `cat /proc/sys/kernel/tainted; cut -d' ' -f1 /proc/modules | sort; ls /root
find /boot/grub/grubenv /etc/afloat /var/lib/dpkg/status -type f | sort | xargs md5sum`
	before := f.script(h, state)
	f.expectChecks(`\S+ +passed +ok +ok +ok +ok +ok +ok +ok +ok$`)
	if after := f.script(h, state); after != before {
		t.Errorf("the check changed the host from\n%s\nto\n%s", before, after)
	}

	f.script(h, "echo integrity >/sys/kernel/security/lockdown")
	f.expectChecks("ok: .*modules: ", "ok: .*signatures: lockdown requires signed modules")
	f.expectBuiltinKeys(f.script(h, "grep ' asymmetri ' /proc/keys"))

	f.script(h, "mv /usr/bin/systemd-run /root/")
	f.expectChecks("failed: .*probes: ", "failed: .*packages: ", "failed: .*boot-loader: ", "failed: .*hooks: ")
	policy := filepath.Join(t.TempDir(), "reboot.yaml")
	if err := os.WriteFile(policy, []byte("name: reboot\ntarget: {reboot: always}\nunavailable: 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := f.try("rollout", "plan", policy); err == nil || !strings.Contains(out, `failed the check "boot-loader"`) {
		t.Errorf("the plan ignores the failed check: %v\n%s", err, out)
	}
	f.script(h, "mv /root/systemd-run /usr/bin/")
	f.until(5*time.Minute, "on 1 host", "rollout", "plan", policy) // without another request

	restart(`printf '[Service]\nCapabilityBoundingSet=~CAP_SYS_MODULE\n' >/etc/systemd/system/afloat-agent.service.d/test.conf
sed -i 's|"hosts/|"hosts/no-|' /etc/afloat/agent.yaml`)
	f.expectChecks("failed: .*modules: the agent may not load modules", "failed: .*drain: .*HAProxy has no such server")
}

// expectBuiltinKeys compares the only host's report with the lines of /proc/keys.
func (f *fleet) expectBuiltinKeys(procKeys string) {
	f.Helper()
	var hosts []api.Host
	if err := json.Unmarshal([]byte(f.afloat("host", "list", "-o", "json")), &hosts); err != nil {
		f.Fatal(err)
	}
	trust := hosts[0].Report.ModuleTrust
	f.Logf("reported: %+v\n%s", trust, procKeys)
	if trust == nil || trust.Lockdown != "integrity" || len(trust.Keys) == 0 {
		f.Fatal("the report lacks the lockdown or the keys")
	}
	for _, k := range trust.Keys {
		if k.Keyring != ".builtin_trusted_keys" || !strings.Contains(procKeys, " "+k.Name+": "+k.ID+": X509") {
			f.Errorf("%+v is not one of the kernel's built-in keys", k)
		}
	}
}
