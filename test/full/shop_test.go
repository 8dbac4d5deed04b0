package full

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/lab"
)

// packagesFlags let a lab's agents update packages. The tests refresh the package lists
// themselves, except where that is the agent's job: under emulation it takes a guest many seconds.
var packagesFlags = []string{"--agent-flag=--packages", "--agent-flag=--updates-refresh=0", "--agent-flag=--actions-per-hour=64"}

var (
	reverted = inState(api.RolloutReverted)
	// settled is met once a rollout does nothing more by itself.
	settled = condition{"it has ended or is held", func(d api.RolloutDetail) bool {
		return d.Ended || complete.met(d) || d.State == api.RolloutHeld || d.State == api.RolloutPaused
	}}
)

// allDone is met once the waves of a rollout are over and every host has had its turn. It may have left updates out.
func (f *fleet) allDone() condition {
	return condition{"all hosts are done", func(d api.RolloutDetail) bool {
		return (complete.met(d) || d.State == api.RolloutIncomplete) && d.Phases[string(api.HostDone)] == len(f.Hosts())
	}}
}

// everywhere runs a script in all guests at once. It must succeed in each.
func (f *fleet) everywhere(script string) {
	f.Helper()
	var wg sync.WaitGroup
	errs := make([]error, len(f.Hosts()))
	for i, h := range f.Hosts() {
		wg.Go(func() { _, errs[i] = h.Script(f.Context(), script) })
	}
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			f.Fatal(err)
		}
	}
}

func (a *archive) installShop(version string) {
	a.Helper()
	a.install(a.shop(version, shopWorks))
}

// install installs package files on all hosts, so that apt's cache does not have them, and subscribes the hosts.
func (a *archive) install(debs ...string) {
	a.Helper()
	for _, h := range a.Hosts() {
		for i, file := range debs {
			a.put(h, fmt.Sprintf("debs/%d.deb", i), file)
		}
	}
	a.everywhere("DEBIAN_FRONTEND=noninteractive dpkg --force-confold -i /root/debs/*.deb\nrm -r /root/debs\napt-get clean\n" + a.subscribe())
}

func (f *fleet) policyFile(policy string) string {
	f.Helper()
	return filepath.Join(f.writeFiles(map[string]string{"policy.yaml": policy}), "policy.yaml")
}

// awaitUpdate waits until all hosts that have joined report an update, given by its name or version.
func (f *fleet) awaitUpdate(update string) {
	f.Helper()
	f.await("all hosts report "+update, func() bool {
		var report api.UpdateReport
		if err := json.Unmarshal([]byte(f.local("", "../../bin/afloat", "updates", "-o", "json")), &report); err != nil {
			f.Fatal(err)
		}
		return slices.ContainsFunc(report.Packages, func(p api.PendingPackage) bool {
			return (p.Name == update || p.Version == update) && p.Hosts.Count == report.Summary.Hosts
		})
	})
}

// startOnce starts a rollout once all hosts report an update.
func (f *fleet) startOnce(update, policy string) (id string) {
	f.Helper()
	f.awaitUpdate(update)
	return f.start(policy)
}

// finishes waits for the end of a rollout. Any other end than the wanted one fails the test at once.
func (f *fleet) finishes(id string, want condition) api.RolloutDetail {
	f.Helper()
	d := f.untilRollout(40*time.Minute, id, settled)
	if !want.met(d) && d.State == api.RolloutHeld { // a hold can precede a revert
		d = f.untilRollout(time.Minute, id, condition{"it is no longer held", func(d api.RolloutDetail) bool { return d.State != api.RolloutHeld }})
		d = f.untilRollout(40*time.Minute, id, settled)
	}
	if !want.met(d) {
		status, _ := f.try("rollout", "status", id, "--verbose")
		f.Fatalf("rollout %s: want that %s:\n%s", id, want.name, status)
	}
	return d
}

// runsShop checks that each host has a version of shop installed, serves it, and is in rotation.
func (f *fleet) runsShop(version string, hosts ...*lab.Host) {
	f.Helper()
	for _, h := range hosts {
		if got, want := f.script(h, "dpkg-query --show --showformat '${Version} ${Status}' shop"), version+" install ok installed"; got != want {
			f.Errorf("%s has shop %s, want %s", h.Name, got, want)
		}
		if got := f.frontPage(h); got != version {
			f.Errorf("%s serves %q, want %s", h.Name, got, version)
		}
	}
	if err := f.Proxy().WaitAllUp(f.Context()); err != nil {
		f.Errorf("a host did not return to rotation: %v", err)
	}
}

func (f *fleet) frontPage(h *lab.Host) string {
	client := http.Client{Timeout: time.Minute}
	resp, err := client.Get(fmt.Sprintf("http://127.0.0.1:%d/", h.WorkloadPort()))
	if err != nil {
		return err.Error()
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(string(body))
}

// everUnpacked returns the hosts on which dpkg has ever unpacked a version of shop.
func (f *fleet) everUnpacked(version string) (hosts []string) {
	f.Helper()
	for _, h := range f.Hosts() {
		if strings.Contains(f.script(h, "grep -a shop /var/log/dpkg.log")+"\n", " unpacked shop:all "+version+"\n") {
			hosts = append(hosts, h.Name)
		}
	}
	return hosts
}
