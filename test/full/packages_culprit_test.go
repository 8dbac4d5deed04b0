package full

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// The tests in this file roll out Debian's pending security updates together with a broken version of shop.
const (
	goodShop, badShop = "1.0.1", "1.0.2"
	badUpdate         = "shop=" + badShop
	maxInstallations  = 8
	// shopLogLine is what a broken shop.service writes to its log.
	shopLogLine = "shop: cannot open the catalog"
)

// TestPackagesBrokenConfig has a package whose postinst fails, because nginx no longer starts.
func TestPackagesBrokenConfig(t *testing.T) {
	f := packageFleet(t, 3)
	f.isolates(f.shop(goodShop, shopWorks), f.shop(badShop, shopCrashes), `unknown directive "oops"`)
}

// TestPackagesBrokenPage has a package that only the administrator's check notices. No unit points to it.
func TestPackagesBrokenPage(t *testing.T) {
	f := packageFleet(t, 3, "--agent-flag=--verify-within=30s")
	f.isolates(f.shop(goodShop, shopWorks), f.shop(badShop, shopErrs), "")
}

func TestPackagesCrashLoopOnFailure(t *testing.T) { crashLoops(t, "Restart=on-failure") }

func TestPackagesCrashLoopAlways(t *testing.T) { crashLoops(t, "Restart=always\nRestartSec=5") }

// crashLoops has a service that exits at once. The hosts have only afloat's own health checks.
func crashLoops(t *testing.T, restart string) {
	f := packageFleet(t, 3)
	f.everywhere("rm /etc/afloat/checks.d/site")
	f.isolates(f.shopService(goodShop, restart, shopServes), f.shopService(badShop, restart, "echo "+shopLogLine+" >&2\nexit 1"), shopLogLine)
}

const shopDies = "(sleep 25; echo " + shopLogLine + " >&2; echo >>/var/log/shop-deaths; kill -KILL $$) &\n" + shopServes

// TestPackagesDiesWhileSettling has a service that dies every 25 s, on hosts that wait 30 s for it.
func TestPackagesDiesWhileSettling(t *testing.T) {
	f := packageFleet(t, 3, "--agent-flag=--settle-for=30s")
	f.everywhere("rm /etc/afloat/checks.d/site")
	f.isolates(f.shopService(goodShop, "Restart=always", shopServes), f.shopService(badShop, "Restart=always", shopDies), shopLogLine)
}

// TestPackagesDiesLater has the same service on hosts with the default settling time, so it dies
// after its canary has returned to rotation. No drain can save the requests that reach it until
// systemd has restarted it, so the test allows those failures and no others.
func TestPackagesDiesLater(t *testing.T) {
	f := packageFleet(t, 3)
	f.everywhere("rm /etc/afloat/checks.d/site")
	const restart = "Restart=always"
	u := f.offerWithPending(f.shopService(goodShop, restart, shopServes), f.shopService(badShop, restart, shopDies))
	var id string
	load := f.measured("rollout", func() { id = f.rollsOut(time.Minute) })
	canaries := f.onlyBadUpdateIsMissing(id, u, shopLogLine)

	deaths, unanswered := 0, 0
	for _, h := range canaries {
		deaths += f.count(h, "cat /var/log/shop-deaths")
		unanswered += f.count(h, `grep 'request: "GET / .*upstream: ' /var/log/nginx/error.log`)
		f.figure("%s: %d drains", h.Name, f.drains(h))
	}
	f.figure("the service died %d times on the canaries, and missed %d requests", deaths, unanswered)
	if load.Failed > unanswered || load.Failed > deaths*requestRate {
		t.Errorf("%d requests failed (%s), more than the deaths explain", load.Failed, load.Kinds())
	}
}

const shopServes = "exec busybox httpd -f -p 127.0.0.1:8100 -h /usr/share/shop/www"

// shopService builds a version of shop that is a service of its own behind nginx. As in Debian's
// packages, its postinst restarts the service and ignores a failure.
func (f *fleet) shopService(version, restart, program string) string {
	f.Helper()
	return f.deb("shop", version, "", map[string]string{
		"DEBIAN/postinst": `#!/bin/sh -e
systemctl daemon-reload
systemctl enable --quiet shop
systemctl restart shop || true
if [ -z "$2" ]; then
	ln -sf /usr/share/shop/site.conf /etc/nginx/sites-enabled/default
	systemctl restart nginx
fi
`,
		"usr/bin/shop":                        "#!/bin/sh\n# " + version + "\n" + program + "\n",
		"usr/lib/systemd/system/shop.service": "[Service]\nExecStart=/usr/bin/shop\n" + restart + "\n[Install]\nWantedBy=multi-user.target\n",
		"usr/share/shop/site.conf":            "server { listen 8000 default_server; access_log off; location / { proxy_pass http://127.0.0.1:8100; } }\n",
		"usr/share/shop/www/index.html":       version + "\n",
		"usr/share/shop/www/healthz":          "ok\n",
	})
}

// offerWithPending installs a package on all hosts, and offers them Debian's security updates and more packages.
func (f *fleet) offerWithPending(installed string, offered ...string) debianUpdate {
	f.Helper()
	u := f.downloadPending()
	f.newArchive(u.files(offered...)...).install(installed)
	f.awaitUpdate("libc6")
	f.must(f.Proxy().WaitAllUp(f.Context()))
	return u
}

// rollsOut runs a rollout of all security updates to all hosts, and returns its ID.
func (f *fleet) rollsOut(canarySoak time.Duration) string {
	f.Helper()
	return f.finishes(f.start(fmt.Sprintf(shopPolicy, "weekly", canarySoak)), f.allDone()).ID
}

// isolates checks that the canaries find a package that is broken at once, before they return to rotation.
func (f *fleet) isolates(good, bad, logLine string) {
	f.Helper()
	u := f.offerWithPending(good, bad)
	var id string
	f.losesNothing("rollout", func() { id = f.rollsOut(5 * time.Second) })
	f.onlyBadUpdateIsMissing(id, u, logLine)
	for _, h := range f.Hosts() {
		if n := f.drains(h); n != 1 {
			f.Errorf("%s was drained %d times, want once", h.Name, n)
		}
	}
}

// onlyBadUpdateIsMissing checks the hosts and afloat's reports after a rollout, and returns the canaries.
// The evidence must have logLine in the log of the failed unit.
func (f *fleet) onlyBadUpdateIsMissing(id string, u debianUpdate, logLine string) (canaries []*lab.Host) {
	f.Helper()
	f.hasVersions(u, u.newVersions, f.Hosts()...)
	f.runsShop(goodShop, f.Hosts()...)
	f.everywhere(`test -z "$(dpkg --audit)"`)
	reached := f.everUnpacked(badShop)
	f.figure("%d Debian packages reached all %d hosts; the broken one reached %s", len(u.names), len(f.Hosts()), strings.Join(reached, " and "))
	if len(reached) != 2 {
		f.Errorf("the broken version reached %v, want only the canary and the host that confirms it", reached)
	}

	evidence := decode[api.Evidence](f, "rollout", "evidence", id)
	for _, h := range f.Hosts() {
		if slices.Contains(reached, h.Name) {
			canaries = append(canaries, h)
			f.accusesBadUpdate(h, evidence, logLine)
		}
	}
	if text := f.afloat("rollout", "evidence", id); !strings.Contains(text, logLine) {
		f.Errorf("afloat rollout evidence does not show %q:\n%s", logLine, text)
	}
	f.statusNames(badUpdate)
	return canaries
}

func (f *fleet) accusesBadUpdate(h *lab.Host, evidence api.Evidence, logLine string) {
	f.Helper()
	i := slices.IndexFunc(evidence.Updates, func(u api.UpdateFailure) bool { return u.Name == h.Name && packages.Culprit(reason.Code(u.Code)) })
	if i < 0 {
		f.Errorf("the evidence has no culprit from %s: %+v", h.Name, evidence.Updates)
		return
	}
	found := evidence.Updates[i]
	f.figure("%s found it in %d installations", h.Name, found.Installations)
	if !slices.Equal(found.Updates, []string{badUpdate}) {
		f.Errorf("%s accuses %v, want only %s", h.Name, found.Updates, badUpdate)
	}
	if found.Installations < 1 || found.Installations > maxInstallations {
		f.Errorf("%s needed %d installations, want 1 to %d", h.Name, found.Installations, maxInstallations)
	}
	if !strings.Contains(found.UnitLog, logLine) {
		f.Errorf("the unit's log from %s lacks %q:\n%s", h.Name, logLine, found.UnitLog)
	}
}

// statusNames checks that afloat status exits with an error, and names one blocked update and no other.
func (f *fleet) statusNames(update string) {
	f.Helper()
	text, err := f.try("status")
	if source, _, _ := strings.Cut(update, "="); err == nil || !strings.Contains(text, source) {
		f.Errorf("afloat status must fail and name %s (%v):\n%s", update, err, text)
	}
	var overview api.Overview
	out, _ := f.try("status", "-o", "json") // it fails, as checked above
	f.must(json.NewDecoder(strings.NewReader(out)).Decode(&overview))
	var named []string
	for _, need := range overview.Needs {
		named = append(named, need.Updates...)
	}
	if slices.Sort(named); !slices.Equal(slices.Compact(named), []string{update}) {
		f.Errorf("afloat status names the updates %v, want only %s:\n%s", named, update, text)
	}
}

// drains returns how often a host was drained, according to HAProxy's log.
func (f *fleet) drains(h *lab.Host) (n int) {
	f.Helper()
	log, err := os.ReadFile(filepath.Join(f.Dir(), "haproxy.log"))
	f.must(err)
	var state loggedServer
	for _, m := range serverEvent.FindAllStringSubmatch(string(log), -1) {
		if m[2] != h.Name {
			continue
		}
		next, err := state.after(m[3])
		if f.must(err); next.disabled && !state.disabled {
			n++
		}
		state = next
	}
	return n
}

// count returns the number of lines that a command prints on a host.
func (f *fleet) count(h *lab.Host, command string) int {
	f.Helper()
	n, err := strconv.Atoi(f.script(h, command+" | wc -l"))
	f.must(err)
	return n
}
