package full

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/lab"
)

// The versions of the packages app and tool: the installed one, and its update.
const oldApp, newApp = "1.0", "2.0"

// app is a version of a package with one service.
type app struct {
	program           string // a shell script
	preinst, postinst string
}

const (
	appListens = "exec busybox httpd -f -p 9000 -h /usr/share/common-licenses"
	appAnswers = "curl -fsS -o /dev/null http://127.0.0.1:9000/GPL"
	// appStarts is a postinst that leaves restarts to afloat.
	appStarts   = `if [ -z "$2" ]; then systemctl enable --quiet --now app; fi`
	appRestarts = "systemctl enable --quiet app\nsystemctl restart app"
)

func (f *fleet) app(version string, a app) string {
	f.Helper()
	return f.deb("app", version, "", map[string]string{
		"DEBIAN/preinst":                     "#!/bin/sh -e\n" + a.preinst + "\n",
		"DEBIAN/postinst":                    "#!/bin/sh -e\n" + a.postinst + "\n",
		"usr/bin/app":                        "#!/bin/sh\n# " + version + "\n" + a.program + "\n",
		"usr/lib/systemd/system/app.service": "[Service]\nExecStart=/usr/bin/app\n[Install]\nWantedBy=multi-user.target\n",
	})
}

// tool builds a harmless package, whose update goes out beside a bad one.
func (f *fleet) tool(version string) string {
	f.Helper()
	return f.deb("tool", version, "", map[string]string{"usr/share/tool/version": version})
}

// damage is an update that breaks a host without a failed unit or script.
type damage struct {
	good, bad app
	setup     string // runs on each host before the update
	intact    string // succeeds on a host without the damage
	soak      time.Duration
}

// rollOut offers the damage and a harmless update to three hosts, and starts the README's policy.
func (c damage) rollOut(t *testing.T) (f *fleet, id string) {
	t.Helper()
	f = stackFleet(t, 3, smallImage)
	a := f.newArchive()
	a.install(f.app(oldApp, c.good), f.tool(oldApp))
	f.everywhere(c.setup)
	f.soon("all hosts are intact", func() bool { return len(f.hostsWhere(c.intact)) == len(f.Hosts()) })
	f.pause(serviceAge)
	a.release("app", f.app(newApp, c.bad), f.tool(newApp))
	return f, f.runNow(f.readmePolicy(max(c.soak, 5*time.Second)))
}

// serviceAge is how long a case lets its services run, so that they belong to the host's normal state.
const serviceAge = 15 * time.Second

// stoppedAtCanaries checks how far the damage got. As a control, it then installs it on a spared host without afloat.
func (c damage) stoppedAtCanaries(f *fleet, d api.RolloutDetail) {
	f.Helper()
	reached := f.reached("app", newApp)
	f.stackFigure("reached %d of %d hosts; the rollout is %s", len(reached), len(f.Hosts()), d.State)
	if len(reached) == 0 || len(reached) > 2 {
		f.Fatalf("the update reached %v, want one or two canaries:\n%s", reached, reasons(d))
	}
	spared := f.Hosts()[slices.IndexFunc(f.Hosts(), func(h *lab.Host) bool { return !slices.Contains(reached, h.Name) })]
	f.script(spared, c.intact+"\nsystemctl stop afloat-agent\napt-get -qy install app")
	f.soon("the update has damaged "+spared.Name+" (the control)", func() bool { return !slices.Contains(f.hostsWhere(c.intact), spared.Name) })
}

// isUndone checks a damage that the old version repairs.
func (c damage) isUndone(t *testing.T) {
	t.Helper()
	f, id := c.rollOut(t)
	d := f.rests(id, f.allDone())
	f.blamesOnlyApp(id, reason.PackageUnhealthy)
	for _, h := range f.Hosts() {
		f.hasPackage(h, "app", oldApp)
		f.hasPackage(h, "tool", newApp)
	}
	if intact := f.hostsWhere(c.intact); len(intact) != len(f.Hosts()) {
		f.Errorf("only %v are intact after the rollout", intact)
	}
	f.must(f.Proxy().WaitAllUp(f.Context()))
	c.stoppedAtCanaries(f, d)
}

// blamesOnlyApp checks that the evidence of a rollout accuses the update of app, and no other.
func (f *fleet) blamesOnlyApp(id string, code reason.Code) {
	f.Helper()
	failures := decode[api.Evidence](f, "rollout", "evidence", id).Updates
	wrong := func(u api.UpdateFailure) bool {
		return u.Code != string(code) || !slices.Equal(u.Updates, []string{"app=" + newApp})
	}
	if len(failures) == 0 || slices.ContainsFunc(failures, wrong) {
		f.Errorf("the evidence is %+v, want only app=%s with %s", failures, newApp, code)
		return
	}
	f.stackFigure("%s says: %s", failures[0].Name, failures[0].Detail)
}

// isHeld checks a damage that no undo repairs.
func (c damage) isHeld(t *testing.T) {
	t.Helper()
	f, id := c.rollOut(t)
	c.stoppedAtCanaries(f, f.holdsWithOneHostDown(id, c.intact))
}

// holdsWithOneHostDown checks that a rollout is held and stays so, with one broken host, which gets no requests.
func (f *fleet) holdsWithOneHostDown(id, intact string) api.RolloutDetail {
	f.Helper()
	f.rests(id, heldBy("host-down"))
	f.pause(20 * time.Second) // time for a second host to start
	d := f.rests(id, heldBy("host-down"))
	f.stackFigure("held: %s", d.Reason)
	working := f.hostsWhere(intact)
	if len(working) != len(f.Hosts())-1 {
		f.Errorf("%v still work, want all hosts but one", working)
	}
	backends, err := f.Proxy().Backends(f.Context())
	f.must(err)
	for _, b := range backends {
		if (b.Status == "UP") != slices.Contains(working, b.Host) {
			f.Errorf("%s is %s in HAProxy, and the working hosts are %v", b.Host, b.Status, working)
		}
	}
	return d
}

func TestStackStoppedService(t *testing.T) {
	const idles = "exec sleep infinity"
	damage{
		good:   app{program: idles, postinst: appRestarts},
		bad:    app{program: idles, preinst: "systemctl stop app"},
		intact: "systemctl is-active app",
	}.isUndone(t)
}

func TestStackClosedPort(t *testing.T) {
	damage{
		good:   app{program: appListens, postinst: appRestarts},
		bad:    app{program: "exec sleep infinity", postinst: appRestarts},
		intact: appAnswers,
	}.isUndone(t)
}

// crashingWorkers has a service that keeps running, and starts one worker after another. It notes how the last one ended.
func crashingWorkers(worker string) damage {
	const loop = "ulimit -c 0\nwhile :; do sleep 2; %s; echo $? >/run/last-worker; done"
	return damage{
		good:   app{program: fmt.Sprintf(loop, "perl -e 1"), postinst: appRestarts},
		bad:    app{program: fmt.Sprintf(loop, worker), postinst: appRestarts},
		intact: "grep -qx 0 /run/last-worker",
		soak:   45 * time.Second,
	}
}

// TestStackCrashingWorkers has workers that read from an invalid address.
func TestStackCrashingWorkers(t *testing.T) {
	crashingWorkers(`perl -e 'unpack "p", pack "Q", 8'`).isUndone(t)
}

// TestStackSignalledWorkers has workers that send themselves the signal, of which the kernel logs nothing.
func TestStackSignalledWorkers(t *testing.T) {
	crashingWorkers(`sh -c 'kill -SEGV $$'`).isUndone(t)
}

// TestStackLostRoutes stands for a restart of a network manager that drops the routes and rules of other programs.
func TestStackLostRoutes(t *testing.T) {
	damage{
		good:   app{program: appListens, postinst: appStarts},
		bad:    app{program: appListens, postinst: "ip rule del fwmark 0x200 || true\nip route flush table 100\nip route flush 10.244.1.0/24"},
		setup:  "ip route add 10.244.1.0/24 via 10.0.2.2\nip route add 10.245.0.0/16 via 10.0.2.2 table 100\nip rule add fwmark 0x200 lookup 100",
		intact: "ip route | grep -q 10.244.1.0; ip route show table 100 | grep -q 10.245; ip rule | grep -q 0x200",
	}.isHeld(t)
}

func TestStackFlushedFirewall(t *testing.T) {
	damage{
		good:   app{program: appListens, postinst: appStarts},
		bad:    app{program: appListens, postinst: "nft flush ruleset"},
		setup:  "nft 'add table inet filter; add chain inet filter input { type filter hook input priority 0; }; add rule inet filter input tcp dport 9000 iifname eth0 drop'",
		intact: "nft list ruleset | grep -q 9000",
	}.isHeld(t)
}

// TestStackFailingScript has a postinst that fails in both versions, as GRUB's does once its disk is gone.
func TestStackFailingScript(t *testing.T) {
	needsDisk := app{program: appListens, postinst: "[ ! -e /etc/disk-is-gone ] || { echo 'the boot disk does not exist' >&2; exit 1; }\n" + appStarts}
	f, id := damage{good: needsDisk, bad: needsDisk, setup: "touch /etc/disk-is-gone", intact: appAnswers}.rollOut(t)
	d := f.untilRollout(stackLimit, id, atRest)
	f.blamesOnlyApp(id, reason.PackageInstallFailed)
	reached := f.reached("app", newApp)
	f.stackFigure("reached %d of %d hosts; the rollout is %s", len(reached), len(f.Hosts()), d.State)
	if len(reached) > 2 {
		t.Errorf("the update reached %v, want at most two canaries", reached)
	}
	for _, h := range f.Hosts() {
		f.hasPackage(h, "tool", newApp)
	}
	if t.Failed() {
		t.Log(reasons(d))
	}
}

// threeAtOnce lets a rollout take all three hosts down, so that no budget limits the damage.
func (f *fleet) threeAtOnce() string {
	f.Helper()
	return f.readmePolicy(5*time.Second) + "unavailable: 3\n"
}

// TestStackLatentNginx updates a library of nginx, whose configuration has an error that it has not loaded yet.
func TestStackLatentNginx(t *testing.T) {
	f := stackFleet(t, 3, smallImage)
	u := f.downloadUpdate("openssl")
	f.everywhere("echo 'include /etc/nginx/snippets/removed-last-month.conf;' >/etc/nginx/conf.d/latent.conf")
	f.newArchive().release("libssl3", u.files()...)
	f.failsNoRequest("the rollout", frontPageOnly, func() {
		restarted := f.restartsDuring(func() {
			d := f.rests(f.runNow(f.threeAtOnce()), f.allDone())
			if want := (api.UnitHosts{Unit: "nginx.service", Hosts: len(f.Hosts()), Code: string(reason.ConfigTestFailed)}); d.Restarts == nil || !slices.Contains(d.Restarts.Stale, want) {
				t.Errorf("the status has the restarts %+v, want %+v with old code", d.Restarts, want)
			}
		})
		f.stackFigure("%d of %d hosts restarted nginx", len(restarted["nginx.service"]), len(f.Hosts()))
		if len(restarted["nginx.service"]) > 0 {
			t.Errorf("the rollout restarted %v", restarted)
		}
	})
	f.hasVersions(u, u.newVersions, f.Hosts()...)
	f.failsRequests("a restart without the test", frontPageOnly, func() { f.script(f.Hosts()[0], "systemctl restart nginx || sleep 2") })
}

// TestStackLatentUntested has such an error in a service without a configuration test.
func TestStackLatentUntested(t *testing.T) {
	f := stackFleet(t, 3, smallImage)
	strict := app{program: "[ ! -s /etc/app.conf ] || { echo 'invalid /etc/app.conf' >&2; exit 1; }\n" + appListens, postinst: appStarts}
	a := f.newArchive()
	a.install(f.app(oldApp, strict))
	f.pause(serviceAge)
	f.everywhere("echo typo >/etc/app.conf\n" + appAnswers)
	a.release("app", f.app(newApp, strict))
	if d := f.holdsWithOneHostDown(f.runNow(f.threeAtOnce()), appAnswers); !mentions("app.service").met(d) {
		t.Errorf("no reason names the unit:\n%s", reasons(d))
	}
	f.stackFigure("%d of %d hosts are down", len(f.Hosts())-len(f.hostsWhere(appAnswers)), len(f.Hosts()))
	f.everywhere("systemctl restart app || true")
	f.soon("a restart takes every host down (the control)", func() bool { return len(f.hostsWhere(appAnswers)) == 0 })
}

// busyApp answers each request after using some hundredths of a second of processor time.
func busyApp(hundredths int) app {
	return app{postinst: appStarts, program: fmt.Sprintf(`exec perl -MIO::Socket::INET -e '
$SIG{PIPE} = "IGNORE";
$server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:9000", Listen => 64, ReuseAddr => 1) or die;
sub used { my ($user, $system) = times; int(100 * ($user + $system) + 0.5) }
while ($client = $server->accept) {
	while (<$client>) { last if /^\r$/ }
	$until = used() + %d;
	do { $sum += $_ for 1 .. 5000 } while used() < $until;
	print $client "HTTP/1.0 200 OK\r\n\r\nok\n";
	close $client;
}'`, hundredths)}
}

// TestStackProcessorTime doubles the processor time of each request. The control is an update that does not.
func TestStackProcessorTime(t *testing.T) {
	const control, ratePerHost, warmUp, soak = "1.1", 5, 30 * time.Second, time.Minute
	f := stackFleetAlone(t, 3, smallImage)
	a := f.newArchive()
	a.install(f.app(oldApp, busyApp(2)))
	f.everywhere("sed -i 's|location / .*|location / { proxy_pass http://127.0.0.1:9000; }|' /etc/nginx/sites-available/default\nsystemctl reload nginx")
	f.withLoad(float64(ratePerHost*len(f.Hosts())), frontPageOnly, func() {
		f.everywhere("systemctl restart app") // so that it has had the load all its life
		a.release(control, f.app(control, busyApp(2)))
		f.pause(warmUp)
		f.rests(f.runNow(f.readmePolicy(soak)), complete)
		f.stackFigure("control, the same processor time: reached %d of %d hosts", len(f.reached("app", control)), len(f.Hosts()))

		a.release(newApp, f.app(newApp, busyApp(4)))
		f.pause(warmUp)
		d := f.rests(f.runNow(f.readmePolicy(soak)), heldBy("resource-use"))
		reached := f.reached("app", newApp)
		f.stackFigure("reached %d of %d hosts; held: %s", len(reached), len(f.Hosts()), d.Reason)
		if len(reached) != 1 || !strings.Contains(d.Reason, "app.service") {
			t.Errorf("the update reached %v, want only the canary, and a reason that names app.service: %s", reached, d.Reason)
		}
	})
}
