package reports

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// withServices adds nginx, which maps the pending updates, and dbus, which maps none. The named units run old code.
func withServices(r wire.Report, stale ...string) wire.Report {
	units := []restart.Service{{Unit: "dbus.service"}, {Unit: "nginx.service"}}
	for _, u := range r.Updates.List.Updates {
		units[1].Uses = append(units[1].Uses, u.Name)
	}
	for i := range units {
		for _, name := range stale {
			if units[i].Unit == name+".service" {
				units[i].Stale = restart.ByFile
			}
		}
	}
	r.RestartRules, r.Services = true, &wire.Services{Units: units}
	return r
}

func (w *world) play(hours ...hostReports) {
	w.t.Helper()
	for _, hour := range hours {
		for id, r := range hour {
			w.report(id, r)
		}
		w.hour()
	}
}

func TestMappedOldLibraryLeavesTheHostExposed(t *testing.T) {
	before, after := pending(oldKernel, "libssl3"), pending(oldKernel)
	oldAgent, updating := after, withServices(after)
	oldAgent.Pending.Restart, updating.Phase = []string{"nginx.service"}, wire.PhasePerforming
	w := newWorld(t)
	w.play(
		hostReports{"mapped": withServices(before), "restarted": withServices(before), "unrelated": withServices(before, "dbus"), "old agent": before, "updating": withServices(before)},
		hostReports{"mapped": withServices(after, "nginx"), "restarted": withServices(after), "unrelated": withServices(after, "dbus"), "old agent": oldAgent, "updating": updating},
		hostReports{"updating": withServices(after, "nginx")},
	)
	w.wantExposed("[mapped old agent updating]")
	w.restart()
	w.play(hostReports{}, hostReports{"mapped": withServices(after, "dbus"), "old agent": after})
	w.want(flaw, "mapped: exposed@0 package@4", "old agent: exposed@0 package@4", "restarted: exposed@0 package@1", "unrelated: exposed@0 package@1", "updating: exposed@0")
}

func TestStaleServiceThatIsReportedAfterTheList(t *testing.T) {
	w := newWorld(t)
	before, after := withServices(pending(oldKernel, "libssl3")), withServices(pending(oldKernel))
	w.play(hostReports{"soon": before, "later": before})
	w.report("soon", after)
	w.report("later", after)
	w.wantExposed("[]")
	w.now = w.now.Add(10 * time.Second)
	w.report("soon", withServices(pending(oldKernel), "nginx"))
	w.hour()
	w.report("later", withServices(pending(oldKernel), "nginx")) // by another change
	w.wantExposed("[soon]")
}

func TestOldLibraryOutlastsPruning(t *testing.T) {
	w := newWorld(t)
	w.play(hostReports{"a": withServices(pending(oldKernel, "libssl3"))}, hostReports{"a": withServices(pending(oldKernel), "nginx")})
	w.restart()
	w.now = w.now.Add(401 * exposureDay)
	if err := w.journal.Prune(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.restart()
	w.wantExposed("[a]")
}

// debianHost returns the report of a host that has a version of curl and no pending updates.
func debianHost(version string) wire.Report {
	on := packages.Platform{OS: "debian", Release: "12"}
	l := &packages.List{Format: packages.Deb, Platform: on}
	in := &packages.Installed{Platform: on, Format: packages.Deb, Groups: []packages.Group{{Releases: []packages.Release{packages.ReleaseOf("curl", version)}}}}
	return wire.Report{Updates: wire.Updates{Digest: l.Digest(), List: l, InstalledDigest: in.Digest(), Installed: in}}
}

func TestFixThatNoSourceOffers(t *testing.T) {
	w := newWorld(t)
	var b advisory.Builder
	err := b.AddJSON(strings.NewReader(`{"curl": {"`+flaw+`": {"releases": {"bookworm": {"status": "resolved", "fixed_version": "2"}}}}}`), w.now)
	if err == nil {
		w.v.Updates.Advisories, err = b.Data(w.now)
	}
	if err != nil {
		t.Fatal(err)
	}
	announced := debianHost("1.1")
	announced.Updates.Installed = nil
	w.play(map[fleet.HostID]wire.Report{"a": debianHost("1")}, hostReports{"a": announced}, hostReports{"a": debianHost("2")})
	w.want(flaw, "a: exposed@0 package@2")
}
