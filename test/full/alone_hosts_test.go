package full

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/alone"
)

// watchBriefly shortens the watch of the timer's service.
const watchBriefly = `mkdir -p /etc/systemd/system/afloat-update.service.d
printf '[Service]\nExecStart=\nExecStart=/usr/bin/afloat-agent update --watch 1s\n' >/etc/systemd/system/afloat-update.service.d/watch.conf
systemctl daemon-reload
`

// TestAloneUpdatesItself has the timer's service install agents that could never patch the host again, and then a good one.
func TestAloneUpdatesItself(t *testing.T) {
	const hangs = "\necho 'if [ -e /run/hang ]; then touch /run/hanging; sleep infinity; fi' >>DEBIAN/postinst"
	f := containers(t, 1, "--bare")
	h, a := f.Hosts()[0], f.newArchive()
	old := f.agentPackage("1", "")
	a.install(old, f.notes("1"))
	f.script(h, "echo 'settle-for: 0' >>/etc/afloat/agent.yaml\nafloat-agent install --standalone\n"+watchBriefly)
	var run alone.Run
	for _, c := range []struct {
		version, edit, log string
		powerCut           bool
	}{
		{version: "2", edit: agentExits + hangs, log: "broken agent", powerCut: true},
		{version: "3", edit: "rm usr/lib/systemd/system/afloat-update.service", log: "afloat-update.service is not-found"},
		{version: "4"},
	} {
		a.publish(old, f.agentPackage(c.version, c.edit), f.notes(c.version))
		if c.powerCut {
			f.script(h, `touch /run/hang; systemctl start afloat-update; timeout 300 sh -c 'until [ -e /run/hanging ]; do sleep 0.2; done'; ! afloat-agent version`)
			f.afloat("lab", "fault", h.Name, "reset")
		} else {
			f.script(h, "systemctl restart afloat-update")
		}
		outcome, agent := alone.Incomplete, "1"
		if c.edit == "" {
			outcome, agent = alone.Done, c.version
		}
		run = f.awaitRun(h, run.ID, outcome)
		if !strings.Contains(run.Log, c.log) {
			t.Errorf("the log of the run is %q, want %q", run.Log, c.log)
		}
		f.hasPackage(h, "afloat-agent", agent)
		f.hasPackage(h, "notes", c.version)
		f.watchdogIsGone(h)
		f.expectOutput(h, "systemctl is-active afloat-update.timer", "active")
	}
	f.runsAlone(h, alone.Unchanged, "update")
}

// TestAloneDNF finds a bad update, and undoes a good one, with the real dnf and the agent's RPM.
func TestAloneDNF(t *testing.T) {
	const updated = "rpm -qa | sed -n 's/-2-1.noarch//p' | sort | xargs"
	f := unmanagedHosts(t, 1)
	h := f.Hosts()[0]
	f.put(h, "base.tar", f.rpmRepository("editor", "ssl", "web"))
	f.put(h, "agent.rpm", "../../bin/afloat-agent.rpm")
	f.script(h, "dpkg --purge afloat-agent\n"+useDnf+`
tar xf /root/base.tar -C /srv
rpm -i --nodeps /root/agent.rpm /srv/base/noarch/*-1-1.*
printf 'settle-for: 0\nverify-within: 10s\n' >>/etc/afloat/agent.yaml`)
	f.must(h.Put(t.Context(), "/etc/afloat/checks.d/web", 0o755, []byte("#!/bin/sh\nexec rpm -q web-1\n")))

	run := f.runsAlone(h, alone.Incomplete, "update")
	if len(run.Blocked) != 1 || !run.Blocked[0].Names("web") {
		t.Errorf("the run has blocked %v, want web", run.Blocked)
	}
	f.prints(h, updated, "ssl")
	f.runsAlone(h, alone.Done, "undo", "ssl")
	f.runsAlone(h, alone.Done, "update", "--all")
	f.prints(h, updated, "editor")
}

// TestAloneHealthURL drains a lone host from HAProxy by its health URL. The control has no load balancer.
func TestAloneHealthURL(t *testing.T) {
	f := containers(t, 1, "--bare")
	h, b := f.Hosts()[0], f.newBalancer(1)
	askBalancer := "curl -s -o /dev/null -w '%{http_code}' http://" + b.subnet + "1/"
	f.newArchive(f.deb("notes", "2", "", map[string]string{"DEBIAN/preinst": "#!/bin/sh\n" + askBalancer + " >/run/answer\n"})).install(f.notes("1"))
	f.script(h, `dpkg -i /lab/afloat-agent.deb
echo 'settle-for: 0
rotation: {health_url: {check: "http://localhost:8000/healthz", interval: 1s, unhealthy_threshold: 2, healthy_threshold: 2}}' >>/etc/afloat/agent.yaml
afloat-agent install --standalone`)
	if run := f.runsAlone(h, alone.Failed, "update", "--wait=1s"); !strings.Contains(run.Error, "no load balancer polls") {
		t.Errorf("without a load balancer, the error is %q", run.Error)
	}
	f.hasPackage(h, "notes", "1")
	f.healthIs(h, "healthy")

	dir := f.writeFiles(map[string]string{"haproxy.cfg": `listen shop
  mode http
  bind :80
  timeout connect 30s
  timeout client 30s
  timeout server 30s
  timeout check 10s
  option httpchk GET /ready
  option http-server-close
  server h1 ` + b.host(0) + ":8000 check port 7480 inter 1s fall 2 rise 2\n"})
	b.start(b.subnet+"1:80", "haproxy", "-db", "-n", "100", "-f", dir)
	f.runsAlone(h, alone.Done, "update")
	f.prints(h, "cat /run/answer; echo; "+askBalancer, "503\n200")
}
