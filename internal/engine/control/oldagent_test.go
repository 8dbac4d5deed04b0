package control

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

func TestOldAgentGetsNoBundleItCannotRead(t *testing.T) {
	l := newLab(t, 3)
	l.v.Bundle(digest('c'), bundle.Manifest{Name: "ext4", Kernel: kernelA, Modules: []bundle.PatchedModule{{Name: "ext4"}}}, false)
	l.hosts["h1"].report.Protocol, l.hosts["h2"].report.Protocol, l.hosts["h3"].report.Protocol = 1, 3, 3
	l.tick(0)
	l.start("ext4", "waves: [{size: 100%, soak: 1m}]")
	warnings := explain.Unable(l.s, l.v.Inventory, l.s.Rollouts()[0].Policy, l.now)
	if len(warnings) != 1 || !strings.Contains(warnings[0], "(h1)") || !strings.Contains(warnings[0], "too old") {
		t.Errorf("warnings at the start: %q", warnings)
	}
	for range 10 {
		l.tick(time.Minute)
	}
	if got := l.running(digest('c')); !slices.Equal(got, []fleet.HostID{"h2", "h3"}) {
		t.Errorf("patched hosts: %v, want h2 and h3", got)
	}
	if e := explain.Explain(l.s, l.v, "h1", l.now); !strings.Contains(e.Reason, "too old") {
		t.Errorf("h1: %+v", e)
	}
	l.hosts["h1"].report.Protocol = 3
	for range 5 {
		l.tick(time.Minute)
	}
	if got := l.running(digest('c')); len(got) != 3 {
		t.Errorf("patched hosts after the agent's upgrade: %v", got)
	}
}
