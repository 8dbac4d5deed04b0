package full

import (
	"encoding/json"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/lab"
)

// realStack is two web servers behind HAProxy, and a PostgreSQL pair.
type realStack struct {
	*archive
	web     []*lab.Host
	pair    *databasePair
	pending debianUpdate
}

// sitePaths are a page of Django, which uses Redis, and one of PHP.
var sitePaths = []string{"", "index.php"}

const django = "python3-django"

// TestStackDebian gives a real stack all of Debian's pending security updates: most of them by the
// README's policy, and then Django and the agent by themselves.
func TestStackDebian(t *testing.T) {
	f := stackFleet(t, 4, stackImage, "--open=5432")
	hosts := f.Hosts()
	s := &realStack{archive: f.newArchive(), web: hosts[:2], pair: f.newDatabasePair(hosts[2], hosts[3]), pending: f.downloadPending()}
	for _, h := range s.web {
		f.script(h, f.stackScript("web.sh"))
	}
	for _, name := range []string{"libc6", "nginx", "php8.2-fpm", "postgresql-15", "redis-server", django} {
		if !slices.Contains(s.pending.names, name) {
			t.Fatalf("this machine's apt sources have no security update of %s; add a suite with one, such as from snapshot.debian.org", name)
		}
	}
	s.webIsUp()
	f.failsRequests("a restart without a drain", sitePaths, func() { f.script(s.web[0], "systemctl restart shop php8.2-fpm nginx; sleep 1") })
	s.webIsUp()

	s.weeklyRun()
	s.agreesWithNeedrestart()
	s.updatesDjango()
	s.updatesAgent()
}

func (s *realStack) webIsUp() {
	s.Helper()
	s.soon("the web servers are in rotation", func() bool {
		backends, err := s.Proxy().Backends(s.Context())
		s.must(err)
		return !slices.ContainsFunc(backends[:len(s.web)], func(b lab.Backend) bool { return b.Status != "UP" })
	})
}

// planned returns what the plan of a policy says about services.
func (f *fleet) planned(policy string) api.RolloutRestarts {
	f.Helper()
	type plan struct {
		Restarts api.RolloutRestarts `json:"restarts"`
	}
	return decode[plan](f, "rollout", "plan", f.policyFile(policy)).Restarts
}

// restartedExactly compares afloat's list of restarts with the measured ones.
func (f *fleet) restartedExactly(source string, said *api.RolloutRestarts, measured map[string][]string) {
	f.Helper()
	got, want := map[string]int{}, map[string]int{}
	if said != nil {
		for _, u := range said.Restarted {
			got[u.Unit] = u.Hosts
		}
	}
	for unit, hosts := range measured {
		want[unit] = len(hosts)
	}
	if !maps.Equal(got, want) {
		f.Errorf("%s names the restarts\n%v, but these happened:\n%v", source, got, measured)
	}
}

func (s *realStack) weeklyRun() {
	s.release("libc6", slices.DeleteFunc(s.pending.files(), func(file string) bool { return strings.HasPrefix(filepath.Base(file), django+"_") })...)
	policy := s.readmePolicy(10 * time.Second)
	s.soon("all hosts have described their services", func() bool {
		plan := s.planned(policy)
		return plan.Unknown == 0 && plan.NoRestart == 0
	})
	plan := s.planned(policy)

	var d api.RolloutDetail
	var restarted map[string][]string
	w, refused := s.pair.writeDuring(func() {
		s.failsNoRequest("the README's policy", sitePaths, func() {
			restarted = s.restartsDuring(func() {
				id := s.runNow(policy)
				s.untilRollout(stackLimit*time.Duration(len(s.Hosts())), id, atRest) // each installs some 60 packages, one host at a time
				d = s.rests(id, s.allDone())
			})
		})
	})
	s.pair.keepsAll(w, refused, s.pair.primary, s.pair.standby)
	if refused > 0 || restarted[postgresUnit] != nil {
		s.Errorf("PostgreSQL was restarted on %v, and refused %d transactions", restarted[postgresUnit], refused)
	}
	s.stackFigure("planned %d units, restarted %d: %s", len(plan.Restarted), len(restarted), strings.Join(slices.Sorted(maps.Keys(restarted)), " "))
	s.restartedExactly("the plan", &plan, restarted)
	s.restartedExactly("the rollout's status", d.Restarts, restarted)
	for _, unit := range []string{"nginx.service", "php8.2-fpm.service", "redis-server.service", "shop.service"} {
		if len(restarted[unit]) != len(s.web) {
			s.Errorf("%s was restarted on %v, want all web servers", unit, restarted[unit])
		}
	}
	if want := (api.UnitHosts{Unit: postgresUnit, Hosts: 2, Code: string(reason.RestartExcluded)}); !slices.Contains(plan.Stale, want) {
		s.Errorf("the plan leaves %+v with old code, want also %+v", plan.Stale, want)
	}
	s.onlyExcludedAreLeft()
}

// onlyExcludedAreLeft asks apt what is still pending. The policy excludes PostgreSQL's source package.
func (s *realStack) onlyExcludedAreLeft() {
	const pendingSources = `apt-get --simulate upgrade | awk '/^Inst/ {print $2}' | xargs -r dpkg-query --show --showformat '${source:Package}\n'`
	for _, h := range s.Hosts() {
		left := strings.Fields(s.script(h, `test -z "$(dpkg --audit)"`+"\n"+pendingSources))
		if len(left) == 0 || slices.ContainsFunc(left, func(source string) bool { return !strings.HasPrefix(source, "postgresql") }) {
			s.Errorf("%s still has updates from %v, want only PostgreSQL's", h.Name, left)
		}
		s.stackFigure("%s: %d of Debian's updates installed, %d excluded", h.Name, len(s.pending.names)-1-len(left), len(left))
	}
}

// staleUnits returns the units of a host that afloat says run old code.
func (f *fleet) staleUnits(h *lab.Host) (units []string) {
	f.Helper()
	out, _ := f.try("host", "explain", h.Name, "-o", "json") // it fails for a host that lacks a fix
	var explained api.Explanation
	f.must(json.NewDecoder(strings.NewReader(out)).Decode(&explained))
	for _, service := range explained.StaleServices {
		units = append(units, service.Unit)
	}
	return slices.Sorted(slices.Values(units))
}

func (f *fleet) needrestart(h *lab.Host) []string {
	f.Helper()
	return strings.Fields(f.script(h, "needrestart -b -r l | sed -n 's/^NEEDRESTART-SVC: //p' | sed 's/^systemd-manager$/init.scope/' | LC_ALL=C sort -u"))
}

func (s *realStack) agreesWithNeedrestart() {
	for _, h := range s.Hosts() {
		want := s.needrestart(h)
		if !polltest.Within(30*time.Second, time.Second, func() bool { return slices.Equal(s.staleUnits(h), want) }) {
			s.Errorf("on %s, afloat says that %v run old code, and needrestart %v", h.Name, s.staleUnits(h), want)
		}
		s.stackFigure("%s: units with old code: %d by afloat, %d by needrestart", h.Name, len(s.staleUnits(h)), len(want))
		if h == s.pair.primary && !slices.Contains(want, postgresUnit) {
			s.Errorf("needrestart does not list the primary, so the comparison proves nothing: %v", want)
		}
	}
}

// updatesDjango updates one web server without a rule for gunicorn, and the other with one.
func (s *realStack) updatesDjango() {
	s.release(django, s.pending.files()...)
	update := func(h *lab.Host, rules string) (d api.RolloutDetail, restarted map[string][]string) {
		policy := "name: django-" + h.Name + "\ntarget: {packages: [" + django + "]}\nselect: name=" + h.Name + "\n" + shortWaves(0) + rules
		plan := s.planned(policy)
		restarted = s.restartsDuring(func() { d = s.rests(s.start(policy), complete) })
		s.restartedExactly("the plan for Django", &plan, restarted)
		s.restartedExactly("the status for Django", d.Restarts, restarted)
		return d, restarted
	}
	s.failsNoRequest("Django", sitePaths, func() {
		d, restarted := update(s.web[0], "")
		want := api.UnitHosts{Unit: "shop.service", Hosts: 1, Code: string(reason.RestartInterpreted)}
		if len(restarted) > 0 || d.Restarts == nil || !slices.Contains(d.Restarts.Stale, want) {
			s.Errorf("without a rule, %v restarted and the status has %+v; want no restart, and %+v", restarted, d.Restarts, want)
		}
		_, restarted = update(s.web[1], "restarts: {always: [{unit: shop.service, packages: ["+django+"]}]}\n")
		if len(restarted) != 1 || !slices.Equal(restarted["shop.service"], []string{s.web[1].Name}) {
			s.Errorf("with a rule, %v restarted; want only shop.service on %s", restarted, s.web[1].Name)
		}
	})
	s.soon("afloat names gunicorn only where it was not restarted", func() bool {
		return slices.Contains(s.staleUnits(s.web[0]), "shop.service") && !slices.Contains(s.staleUnits(s.web[1]), "shop.service")
	})
}

// updatesAgent updates only the agent, on hosts where another updater has left services with old code.
func (s *realStack) updatesAgent() {
	const version = "9.0.0"
	s.everywhere("NEEDRESTART_SUSPEND=1 DEBIAN_FRONTEND=noninteractive apt-get -qy install --reinstall libssl3")
	stale := s.needrestart(s.web[0])
	if !slices.Contains(stale, "nginx.service") {
		s.Fatalf("nginx does not run old code, so the case proves nothing: %v", stale)
	}
	s.release(version, s.pending.files(s.agentPackage(version, ""))...)
	var restarted map[string][]string
	s.failsNoRequest("the agent's update", sitePaths, func() {
		restarted = s.restartsDuring(func() {
			s.rests(s.start("name: agent\ntarget: {packages: [afloat-agent]}\nunavailable: 1\n"+shortWaves(0)), complete)
		})
	})
	s.stackFigure("the agent's update restarted %v, while %d units of %s ran old code", restarted, len(stale), s.web[0].Name)
	if len(restarted) != 1 || len(restarted["afloat-agent.service"]) != len(s.Hosts()) {
		s.Errorf("the agent's update restarted %v, want only the agent, on all hosts", restarted)
	}
}
