package full

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/lab"
)

const noiseImage = "--install=logrotate,nftables,redis-server,supervisor"

// The services of the two kinds of host.
var (
	databaseUnits = []string{"store", "api"}
	webUnits      = []string{"store", "api", "nginx", "ledger", "mailer", "supervisor", "worker-after", "worker-requires", "app"}
)

// webWorks succeeds on a web server whose services all run.
var webWorks = "for unit in " + strings.Join(webUnits, " ") + `; do systemctl is-active --quiet $unit || { echo "$unit is down"; exit 1; }; done
busybox wget -q -O /dev/null http://127.0.0.1:8101/GPL
` + apiAnswers

// healthCheck is the policy's check, and that of a lone host.
const healthCheck = `checks: [{http: "http://localhost:8100/cgi-bin/health"}]`

// noiseLab is a lab whose hosts are reset for each run.
type noiseLab struct {
	*fleet
	web []*lab.Host
	// database is the host of the Redis that the web servers share, or nil.
	database *lab.Host
}

// noiseBuild returns the path of a program or package under test. AFLOAT_NOISE_BIN names the bin/ of another build.
func noiseBuild(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join(cmp.Or(os.Getenv("AFLOAT_NOISE_BIN"), "../../bin"), name))
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// bareContainers brings up hosts that have the agent's package under test in /lab.
func bareContainers(t *testing.T, hosts int, flags ...string) *fleet {
	t.Helper()
	return containers(t, hosts, append(flags, "--bare", "--package", noiseBuild(t, "afloat-agent.deb"))...)
}

// newNoiseLab takes further flags of afloat lab up.
func newNoiseLab(t *testing.T, web int, withDatabase bool, flags ...string) *noiseLab {
	t.Helper()
	hosts := web
	if withDatabase {
		hosts++
	}
	f := bareContainers(t, hosts, append([]string{noiseImage, "--open", strconv.Itoa(storePort)}, flags...)...)
	l := &noiseLab{fleet: f, web: f.Hosts()[:web]}
	databases := fmt.Sprintf("echo 10.0.2.15 %d >/etc/databases\n", storePort)
	if withDatabase {
		l.database = f.Hosts()[web]
		f.script(l.database, l.noiseScript("install.sh")+fmt.Sprintf("echo 127.0.0.1 %d >/etc/databases\nsystemctl daemon-reload", storePort))
		databases += fmt.Sprintf("echo 10.0.2.2 %d >>/etc/databases\n", l.database.Ports()[storePort])
	}
	l.onAll(l.web, l.noiseScript("install.sh")+l.noiseScript("web.sh")+databases+"systemctl daemon-reload")
	return l
}

// in returns the lab for use in a subtest.
func (l *noiseLab) in(t *testing.T) *noiseLab {
	return &noiseLab{fleet: &fleet{T: t, Lab: l.Lab, env: l.env}, web: l.web, database: l.database}
}

func (l *noiseLab) noiseScript(name string) string {
	l.Helper()
	text, err := os.ReadFile("testdata/noise/" + name)
	l.must(err)
	return string(text)
}

// onAll runs a script with arguments on some hosts at once. It must succeed on each.
func (f *fleet) onAll(hosts []*lab.Host, script string, args ...string) {
	f.Helper()
	var all errgroup.Group
	for _, h := range hosts {
		all.Go(func() error {
			_, err := h.Run(f.Context(), slices.Concat([]string{"sh", "-ec", script, "sh"}, args)...)
			return err
		})
	}
	f.must(all.Wait())
}

// reset gives hosts the installed packages and no history, and offers them the updates.
func (l *noiseLab) reset(hosts []*lab.Host, units, installed, updates []string) {
	l.Helper()
	a := l.newArchive(slices.Concat(installed, updates)...)
	for _, h := range hosts {
		for i, file := range installed {
			l.put(h, fmt.Sprintf("debs/%d.deb", i), file)
		}
	}
	l.onAll(hosts, l.noiseScript("reset.sh")+a.subscribe(), units...)
}

// prepare brings the hosts to the state before a plan's run.
func (l *noiseLab) prepare(p noisePlan) {
	l.Helper()
	l.prepareWith(p, nil, nil)
}

// prepareWith is prepare with further package files that the web servers have, and further updates.
func (l *noiseLab) prepareWith(p noisePlan, older, newer []string) {
	l.Helper()
	if l.database != nil {
		l.prepareDatabase(p)
	}
	installed, updates := l.webPackages(p)
	l.reset(l.web, webUnits, append(installed, older...), append(updates, newer...))
	for _, h := range l.web {
		l.must(l.becomesTrue(h, webWorks))
		if p.bad != nil {
			l.script(h, p.bad.setup)
			l.must(l.becomesTrue(h, p.bad.intact))
		}
	}
}

// prepareDatabase resets the shared database, unless it runs, has never joined a server, and does not join now.
func (l *noiseLab) prepareDatabase(p noisePlan) {
	l.Helper()
	var updates []string
	if p.updatesDatabase() {
		updates = []string{l.store(newApp, "yes"), l.tool(newApp)}
	} else if _, err := l.database.Script(l.Context(), "test ! -e /var/lib/afloat; systemctl is-active store"); err == nil {
		return
	}
	l.reset([]*lab.Host{l.database}, databaseUnits, []string{l.store(oldApp, "no"), l.tool(oldApp)}, updates)
}

// becomesTrue returns the last error of a script that keeps failing for longer than a service needs to start.
func (f *fleet) becomesTrue(h *lab.Host, script string) (err error) {
	polltest.Within(noiseVerify, 500*time.Millisecond, func() bool {
		_, err = h.Script(f.Context(), script)
		return err == nil
	})
	return err
}

// notUpdated returns those of some packages whose new version is not installed and configured.
func (f *fleet) notUpdated(h *lab.Host, names ...string) []string {
	f.Helper()
	states := strings.Fields(f.script(h, "dpkg-query --show --showformat '${Package}=${Version}/${db:Status-Status} ' "+strings.Join(names, " ")))
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(states, name+"="+newApp+"/installed") })
}

func (f *fleet) hasUpdate(h *lab.Host, name string) bool {
	f.Helper()
	return len(f.notUpdated(h, name)) == 0
}

// hasUnpacked reports whether dpkg has unpacked the new version of a package since the reset.
func (f *fleet) hasUnpacked(h *lab.Host, name string) bool {
	f.Helper()
	return f.script(h, fmt.Sprintf("grep -a ' unpacked %s:all %s$' /var/log/dpkg.log || true", name, newApp)) != ""
}
