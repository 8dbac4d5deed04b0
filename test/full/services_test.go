package full

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// The services suite gives crowded hosts without a drain Debian's real updates, with default settings.

func (f *fleet) servicesScript(name string) string {
	f.Helper()
	text, err := os.ReadFile("testdata/services/" + name + ".sh")
	f.must(err)
	return string(text)
}

// crowdedHosts returns equal containers on which all services of a crowd work. They have the agent, and no server.
func crowdedHosts(t *testing.T, c crowd, hosts int) *fleet {
	t.Helper()
	f := containers(t, hosts, "--bare", c.image)
	if c.name == backCrowd.name {
		firewalld := f.download([]string{"firewalld"}, []string{"firewalld"}).newFiles[0]
		for _, h := range f.Hosts() {
			f.put(h, "firewalld.deb", firewalld)
		}
	}
	f.everywhere(f.servicesScript(c.name) + "dpkg -i /lab/afloat-agent.deb")
	for _, h := range f.Hosts() {
		f.allServe(h, c)
	}
	if t.Failed() {
		t.FailNow()
	}
	return f
}

func forEachCrowd(t *testing.T, test func(*fleet, *lab.Host, crowd, debianUpdate)) {
	onlyInASuite(t)
	for _, c := range []crowd{frontCrowd, backCrowd} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := crowdedHosts(t, c, 1)
			pending := f.downloadPending()
			f.everywhere(f.newArchive(pending.files()...).subscribe())
			test(f, f.Hosts()[0], c, pending)
		})
	}
}

// unitsWithOldCode prints the services whose processes map a replaced file. It does not use the agent.
const unitsWithOldCode = `for maps in $(grep -lE ' /(usr|lib)\S* \(deleted\)' /proc/[0-9]*/maps 2>/dev/null); do grep -oE '[^/]+\.service' "${maps%maps}cgroup" | tail -n 1; done | sort -u`

// listsAllOldCode fails the test for each service that runs old code, and that a run does not name.
func (f *fleet) listsAllOldCode(h *lab.Host, run alone.Run) (stale []string) {
	f.Helper()
	stale = slices.DeleteFunc(strings.Fields(f.script(h, unitsWithOldCode)), restart.Idle)
	for _, unit := range stale {
		if !strings.Contains(run.Details(), "\n  "+unit) || slices.Contains(run.Restarted, unit) {
			f.Errorf("%s runs old code, and the result does not say so", unit)
		}
	}
	return stale
}

func TestServicesUpdate(t *testing.T) {
	forEachCrowd(t, func(f *fleet, h *lab.Host, c crowd, pending debianUpdate) {
		var preview alone.Preview
		f.must(json.Unmarshal([]byte(f.script(h, "afloat-agent update --dry-run -o json")), &preview))
		if !slices.Equal(preview.Stops, c.stopped) {
			f.Errorf("the dry run expects long stops of %v, want %v", preview.Stops, c.stopped)
		}
		run := f.runsAlone(h, alone.Done, "update")
		f.hasVersions(pending, pending.newVersions, h)
		f.allServe(h, c)
		stale := f.listsAllOldCode(h, run)
		for _, o := range run.Downtime {
			byOwnScripts := o.Stops == 2 && slices.Contains([]string{"dovecot.service", "freeradius.service", "php8.2-fpm.service"}, o.Unit)
			if o.Lasts || o.Stops > 1 && !byOwnScripts {
				f.Errorf("%s, want one restart", o)
			}
		}
		if c.name == backCrowd.name {
			f.prints(h, "firewall-cmd --zone=drop --list-sources", "192.0.2.1")
		}
		fmt.Printf("services: %s: %d services took %d updates; %d restarted; listed with old code: %s\n", c.name, len(c.services), len(pending.names), len(run.Restarted), strings.Join(stale, " "))
	})
}

// TestServicesMisconfigured gives each service that has a test a mistake on disk. After the repair, the rest arrives.
func TestServicesMisconfigured(t *testing.T) {
	forEachCrowd(t, func(f *fleet, h *lab.Host, c crowd, pending debianUpdate) {
		mistaken := slices.DeleteFunc(slices.Clone(c.services), func(s realService) bool { return s.program == "" })
		var spoil, repair, units []string
		for _, s := range mistaken {
			spoil = append(spoil, fmt.Sprintf("cp %s /root/%s; printf '%%s\\n' '%s' >>%[1]s", s.file, s.unit, s.line))
			repair, units = append(repair, fmt.Sprintf("cat /root/%s >%s", s.unit, s.file)), append(units, s.unit)
		}
		// The rule has every one of them restarted, whichever libraries have an update.
		f.script(h, strings.Join(spoil, "\n")+"\nprintf 'restarts:\\n  always:\\n' >>/etc/afloat/agent.yaml\n"+
			`printf '  - {unit: "%s", packages: ["lib*"]}\n' `+strings.Join(units, " ")+" >>/etc/afloat/agent.yaml")
		runs := "systemctl show -p Id,InvocationID " + strings.Join(units, " ")
		before := f.script(h, runs)

		run := f.runsAlone(h, alone.Incomplete, "update")
		f.prints(h, runs, before)
		f.allServe(h, c)
		for _, s := range mistaken {
			if !strings.Contains(run.Error, "the configuration of "+s.unit+".service fails its test") {
				f.Errorf("the mistake in %s is not reported", s.file)
			}
		}
		var leftOut []packages.Package
		for _, l := range run.LeftOut {
			leftOut = append(leftOut, l.Packages...)
		}
		if len(run.Installed) == 0 || len(run.Installed)+len(leftOut) != len(pending.names) || len(run.Blocked) > 0 {
			f.Errorf("of %d updates, %d are installed, %d left out and %d blocked", len(pending.names), len(run.Installed), len(leftOut), len(run.Blocked))
		}
		fmt.Printf("services: %s: %d services with a mistake stayed up; %d updates arrived, and %d of their own were left out\n", c.name, len(mistaken), len(run.Installed), len(leftOut))

		f.script(h, strings.Join(repair, "\n")+"\nsed -i '/^restarts:/,$d' /etc/afloat/agent.yaml")
		run = f.runsAlone(h, alone.Done, "update")
		f.hasVersions(pending, pending.newVersions, h)
		f.allServe(h, c)
		f.listsAllOldCode(h, run)
	})
}

// renewsProxies updates OpenSSL on a host of the front crowd under load, and returns the failed and all requests.
func (f *fleet) renewsProxies(h *lab.Host) (failed, sent int64) {
	f.Helper()
	f.script(h, f.newArchive(f.downloadUpdate("openssl").files()...).subscribe())
	var run alone.Run
	failed, sent = f.failedRequests(h, func() { run = f.runsAlone(h, alone.Done, "update") })
	f.listsAllOldCode(h, run)
	if !slices.Contains(run.Restarted, "nginx.service") || !slices.Contains(run.Restarted, "haproxy.service") {
		f.Errorf("only %v got the new code", run.Restarted)
	}
	return failed, sent
}

func (f *fleet) restartsProxies(h *lab.Host) (failed, sent int64) {
	return f.failedRequests(h, func() { f.script(h, "systemctl restart nginx haproxy") })
}

func TestServicesRenewProxies(t *testing.T) {
	f := crowdedHosts(t, frontCrowd, 1)
	h := f.Hosts()[0]
	failed, sent := f.renewsProxies(h)
	control, controlSent := f.restartsProxies(h)
	fmt.Printf("services: an update of OpenSSL failed %d of %d requests to nginx and HAProxy; a restart failed %d of %d\n", failed, sent, control, controlSent)
	if failed > 0 || control == 0 {
		t.Error("want no failed request, and some in the control")
	}

	const runs = "systemctl show -P InvocationID nginx haproxy"
	before := strings.Fields(f.script(h, "echo 'restarts: {always: [{unit: haproxy}]}' >>/etc/afloat/agent.yaml; "+runs))
	f.runsAlone(h, alone.Done, "undo", "openssl")
	if after := strings.Fields(f.script(h, runs)); after[0] != before[0] || after[1] == before[1] {
		t.Errorf("want a restart only of the unit that a rule names; the runs were %v, and are %v", before, after)
	}
	f.allServe(h, frontCrowd)
}

// TestServicesCannotStart has mistakes that the proxies' own tests accept, and a typing mistake behind another package's script.
func TestServicesCannotStart(t *testing.T) {
	f := crowdedHosts(t, frontCrowd, 1)
	h := f.Hosts()[0]
	certificate := func(version string) string {
		return f.deb("certificate", version, "", map[string]string{"DEBIAN/postinst": "#!/bin/sh\n[ -z \"$2\" ] || systemctl try-restart lighttpd || true\n"})
	}
	f.newArchive(f.downloadUpdate("openssl").files(certificate("2"))...).install(certificate("1"))
	f.script(h, `echo 'server { listen 22; }' >/etc/nginx/conf.d/taken.conf; echo 'bogus(' >>/etc/lighttpd/lighttpd.conf
printf 'listen absent\n  bind 192.0.2.7:8091\n' >>/etc/haproxy/haproxy.cfg`)
	run := f.runsAlone(h, alone.Incomplete, "update", "--verify-within=100s")
	f.allServe(h, frontCrowd)
	f.listsAllOldCode(h, run)
	f.hasPackage(h, "certificate", "1")
	for _, problem := range []string{"nginx.service could not start", "haproxy.service could not start", "lighttpd.service fails its test"} {
		if !strings.Contains(run.Error, problem) {
			t.Errorf("the result does not say %q", problem)
		}
	}
	if len(run.Installed) == 0 || len(run.Blocked) > 0 {
		t.Errorf("installed %v and blocked %v, want OpenSSL installed", run.Installed, run.Blocked)
	}
}
