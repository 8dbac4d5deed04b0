package control

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const installedKernel = "6.1.0-56-amd64"

// newNeedyLab has a host with a new kernel, one with a stale service, one with a stale dbus, and one that is current.
func newNeedyLab(t *testing.T) *lab {
	l := newRebootLab(t, 4)
	for i, p := range []wire.Pending{{Kernel: installedKernel}, {Restart: []string{"nginx.service"}}, {Restart: []string{"dbus.service"}}, {Restart: []string{"afloat-agent.service"}}} {
		r := &l.hosts[l.ids[i]].report
		r.Pending, r.Facts = p, wire.Facts{OS: "debian", Release: "12", Arch: "amd64"}
	}
	l.tick(0)
	return l
}

func (l *lab) startTarget(rest string) (string, error) {
	return l.do(state.Command{Verb: state.Start, By: "op", Policy: "name: n\nwaves: [{size: 100%}]\nunavailable: 100%\n" + rest})
}

// orders lets the engine admit hosts, and returns what each is told.
func (l *lab) orders() string {
	for l.turn() > 0 {
	}
	var all []string
	for _, id := range l.ids {
		if d := l.s.Desired(id); d.Action != wire.ActionLive {
			all = append(all, strings.TrimSpace(fmt.Sprintf("%s %s %s", id, d.Action, d.Object())))
		}
	}
	return strings.Join(all, "; ")
}

func TestTargetsThatDependOnTheHost(t *testing.T) {
	for policy, want := range map[string]string{
		"target: {reboot: needed}":                                                  "h1 reboot " + installedKernel + "; h3 reboot",
		"target: {reboot: always}":                                                  "h1 reboot " + installedKernel + "; h2 reboot; h3 reboot; h4 reboot",
		"target: {kernel: installed}":                                               "h1 reboot " + installedKernel,
		"target: {restart: needed}":                                                 "h2 services needed",
		"target: {restart: [b.service, a.socket]}\nselect: rack=r0":                 "h1 services a.socket,b.service",
		"target: {restart: [a.service]}\nselect: rack=r0":                           "h1 restart a.service",
		"target: {reboot: always}\nselect: host.reboot-needed=false,host.os=debian": "h2 reboot; h4 reboot",
	} {
		l := newNeedyLab(t)
		id, err := l.startTarget(policy)
		if err != nil {
			t.Fatalf("%s: %v", policy, err)
		}
		if got := l.orders(); got != want {
			t.Errorf("%s orders %q, want %q", policy, got, want)
		}
		l.tick(time.Hour)
		l.wantPhase(id, rollout.PhaseComplete)
		l.checkReplay()
	}
}

func TestFinishedRolloutLeavesLaterNeedsAlone(t *testing.T) {
	l := newNeedyLab(t)
	l.v.Archive()
	const policy = "target: {reboot: needed}"
	id, _ := l.startTarget(policy)
	l.tick(time.Hour)
	for _, g := range l.hosts {
		g.report.Pending = wire.Pending{}
	}
	l.tick(0)
	if _, err := l.startTarget(policy); err == nil || !strings.Contains(err.Error(), "no selected host needs") {
		t.Errorf("a start with nothing to do: %v", err)
	}
	l.hosts["h4"].report.Pending.Reboot = []string{"libc6"}
	if l.tick(time.Hour); l.s.Host("h4").Rollout != "" {
		t.Error("the finished rollout took a host whose need arose later")
	}
	if l.tick(13 * 24 * time.Hour); l.s.Rollout(id) == nil {
		t.Error("the kernel that it has booted cannot be reverted for two weeks")
	}
	if l.tick(3 * 24 * time.Hour); l.s.Rollout(id) != nil {
		t.Error("the rollout never retires")
	}
	if _, err := l.startTarget(policy); err != nil || l.orders() != "h4 reboot" {
		t.Errorf("the next rollout orders %q (%v)", l.orders(), err)
	}
}

func TestRevertBlocksTheKernelAndNotTheTarget(t *testing.T) {
	l := newNeedyLab(t)
	id, _ := l.startTarget("target: {kernel: installed}")
	l.tick(time.Hour)
	if _, err := l.do(state.Command{Verb: state.Revert, By: "op", Rollout: id}); err != nil {
		t.Fatal(err)
	}
	l.tick(time.Hour)
	l.wantPhase(id, rollout.PhaseReverted)
	l.hosts["h2"].report.Pending.Kernel = "6.1.0-57-amd64"
	l.tick(0)
	next, err := l.startTarget("target: {kernel: installed}")
	if l.orders(); err != nil || l.s.Host("h1").Rollout == next || l.s.Desired("h2").Kernel != "6.1.0-57-amd64" {
		t.Errorf("orders %q (%v), want only the newer kernel", l.orders(), err)
	}
}

func TestLatestKernelIsFrozenByMajority(t *testing.T) {
	l := newNeedyLab(t)
	list := func(releases ...string) {
		for i, release := range releases {
			r := &l.hosts[l.ids[i]].report
			list := &packages.List{Platform: r.Facts.Platform(), Format: packages.Deb, Kernel: release}
			r.Updates = wire.Updates{Digest: list.Digest(), List: list}
			l.v.Report(*r, l.now)
		}
	}
	const latest = "6.1.0-57-amd64"
	list("9.9.9-1-amd64", latest, installedKernel, latest)
	if _, err := l.startTarget("target: {kernel: latest}"); err != nil {
		t.Fatal(err)
	}
	list("6.1.0-58-amd64", "6.1.0-58-amd64", "6.1.0-58-amd64", "6.1.0-58-amd64")
	if got := l.orders(); strings.Count(got, "reboot "+latest) != 4 {
		t.Errorf("orders %q, want %s for all", got, latest)
	}
	l.checkReplay()
}

func TestFactsDefineNoBudget(t *testing.T) {
	l := newNeedyLab(t)
	for _, budget := range []string{"select: host.os=debian", "groupBy: host.kernel"} {
		if _, err := l.startTarget("target: {reboot: always}\nbudgets: [{" + budget + ", unavailable: 1}]"); err == nil || !strings.Contains(err.Error(), "uses the fact host.") {
			t.Errorf("%s: %v", budget, err)
		}
	}
	l.hosts["h2"].report.Facts = wire.Facts{}
	h2 := l.v.Host("h2")
	h2.Labels = h2.Labels.WithFacts(fleet.Facts{}) // as if it had never reported any
	l.tick(0)
	id, err := l.startTarget("target: {reboot: always}\nselect: host.os!=rhel")
	if err != nil || strings.Contains(l.orders(), "h2") {
		t.Fatalf("orders %q (%v), want none for the host without facts", l.orders(), err)
	}
	if w := command.SelectorWarnings(l.s, l.v.Inventory, l.s.Rollout(id).Policy); len(w) != 2 || !strings.HasSuffix(w[1], ": h2") {
		t.Errorf("warnings: %q", w)
	}
}
