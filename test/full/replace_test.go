package full

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/lab"
)

// bootSpare brings up small guests with a place for one more.
func bootSpare(t *testing.T, hosts int) *fleet {
	t.Helper()
	f := boot(t, hosts, "--tier", "fast", "--spares", "1")
	f.await("all agents have reported", func() bool { return strings.Count(f.afloat("host", "list"), " idle ") == hosts })
	return f
}

// replace has a rollout replace hosts, until it meets a condition and their machines are gone.
func (f *fleet) replace(image, selects string, want condition) {
	f.Helper()
	f.untilRollout(25*time.Minute, f.replaceBy(image, selects, "5s"), want)
	f.vacant()
}

// replaceBy starts a rollout that replaces hosts, and returns its id.
func (f *fleet) replaceBy(image, selects, soak string) string {
	f.Helper()
	return f.start(fmt.Sprintf("name: %s\ntarget: {replace: %s}\nselect: %s\nshift: {steps: [25%%], soak: %s}\nwaves: [{size: 100%%, soak: 1s}]\nunavailable: 1\n"+
		"timeouts: {silent: 1m, boot: 20m, drain: 10m, stuck: 20m}\n", image, image, selects, soak))
}

// vacant waits until the machine that was replaced, or was to replace one, is taken away, and
// HAProxy has noticed.
func (f *fleet) vacant() {
	f.Helper()
	f.until(5*time.Minute, "vacant", "lab", "status")
	meanwhile, cancel := context.WithTimeout(f.Context(), 5*time.Second)
	defer cancel()
	<-meanwhile.Done()
}

func (f *fleet) tell(what string, load lab.Load) {
	f.Logf("%s: %d requests, %d failed (%.2f %%) %s; the slowest took %s", what, load.Requests, load.Failed,
		100*float64(load.Failed)/float64(load.Requests), load.Kinds(), load.Max.Round(time.Millisecond))
}

// TestReplaceRolling replaces two machines, one after the other, under load, and the server
// is killed meanwhile. Nothing fails. Then one is replaced of which nobody tells HAProxy:
// something fails, or nothing was proven.
func TestReplaceRolling(t *testing.T) {
	f := bootSpare(t, 2)
	load := f.under(func() {
		id := f.replaceBy("image-2", "host", "5s")
		f.killAt("% of the traffic", "h1", "h2")
		f.untilRollout(25*time.Minute, id, complete)
		f.vacant()
	})
	f.tell("by weight", load)
	if load.Failed > 0 {
		t.Errorf("%d of %d requests failed", load.Failed, load.Requests)
	}
	f.silence()
	load = f.under(func() { f.replace("image-3", "victim", complete) })
	f.tell("control, nobody tells HAProxy", load)
	if load.Failed == 0 {
		t.Errorf("none of %d requests failed although nobody told the load balancer", load.Requests)
	}
}

// TestReplaceBad has a machine replaced by one that answers with errors.
func TestReplaceBad(t *testing.T) {
	f := bootSpare(t, 2)
	for slot := range 16 { // the workload cannot write there
		if err := os.MkdirAll(filepath.Join(f.Dir(), "images", "bad", "work", fmt.Sprint("slot-", slot)), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	load := f.under(func() { f.replace("bad", "host", mentions("requests failed on the new machine")) })
	f.tell("a bad successor", load)
	if bad := load.Failures["status 500"]; bad == 0 || bad > load.Requests/20 { // nobody else answers so
		t.Errorf("%d of %d requests failed at the new machine, want those few that show that it is bad", bad, load.Requests)
	}
	if load = f.under(f.vacant); load.Failed > 0 {
		t.Errorf("%d of %d requests failed after the work went back", load.Failed, load.Requests)
	}
}

// TestReplaceDead pulls the plug of a machine while its work goes over: the new one takes its place.
func TestReplaceDead(t *testing.T) {
	f := bootSpare(t, 2)
	id := f.replaceBy("image-2", "name=h1", "1h")
	f.until(10*time.Minute, "has 25% of the traffic", "host", "explain", "h1")
	f.afloat("lab", "fault", "h1", "power-off")
	f.untilRollout(10*time.Minute, id, complete)
	f.vacant()
	if load := f.under(f.vacant); load.Failed > 0 {
		t.Errorf("%d of %d requests failed with both machines up", load.Failed, load.Requests)
	}
}

// killAt kills the server once one of the hosts is said to be that far, and starts it again.
func (f *fleet) killAt(said string, hosts ...string) {
	f.Helper()
	f.await("a host is said to have "+said, func() bool {
		return slices.ContainsFunc(hosts, func(h string) bool {
			out, err := f.try("host", "explain", h)
			return err == nil && strings.Contains(out, said)
		})
	})
	program, err := filepath.Abs("../../bin/afloat")
	if err != nil {
		f.Fatal(err)
	}
	if err := f.KillServer(f.Context()); err != nil {
		f.Fatal(err)
	}
	if err := f.StartServer(program); err != nil {
		f.Fatal(err)
	}
	f.await("the server answers again", func() bool { _, err := f.try("host", "list"); return err == nil })
}

// silence keeps one host, and the provider, from telling HAProxy anything.
func (f *fleet) silence() {
	f.Helper()
	for _, h := range f.Hosts() {
		if h.Vacant() {
			continue
		}
		f.script(h, "sed -i /^rotation:/d /etc/afloat/agent.yaml")
		f.afloat("host", "label", "--select", "name="+h.Name, "victim=yes")
		break
	}
	real := f.ProviderPath() + "-that-tells"
	if err := os.Rename(f.ProviderPath(), real); err != nil {
		f.Fatal(err)
	}
	script := fmt.Sprintf("#!/bin/sh\n'%s' \"$1\" >/dev/null && echo '{\"machine\": \"somebody\"}'\n", real)
	if err := os.WriteFile(f.ProviderPath(), []byte(script), 0o755); err != nil {
		f.Fatal(err)
	}
}
