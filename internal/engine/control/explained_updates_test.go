package control

import (
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Proofs and canaries are kept by source package, so a forecast must look them up by it.
func TestCourseNamesSourcePackages(t *testing.T) {
	l := newPackageLab(t, 1)
	list := &packages.List{Platform: packages.Platform{OS: "debian", Release: "12", Arch: "amd64"}, Format: packages.Deb,
		Updates: []packages.Update{{Package: packages.Package{Name: "zlib1g", Arch: "amd64", Version: "2"}, Source: "zlib", Installed: "1"}}}
	l.hosts["h1"].report.Updates = wire.Updates{Digest: list.Digest(), List: list}
	l.tick(0)
	p, err := policy.Parse([]byte(updateAll + oneWave))
	if err != nil {
		t.Fatal(err)
	}
	groups := explain.CourseOf(l.s, l.v.Inventory, p, nil, l.now).Groups
	if len(groups) != 1 {
		t.Fatalf("got %d groups, want 1", len(groups))
	}
	if g, want := groups[0], []string{"zlib=2"}; !slices.Equal(g.Releases, want) || !slices.Equal(g.Untested.Releases, want) {
		t.Errorf("got %+v, want %v", g, want)
	}
}

func TestUpdateThatAwaitsItsUndoIsNoLeftover(t *testing.T) {
	l := newPackageLab(t, 4)
	l.pendingOn(l.ids[:3], "nginx=2", "sudo=2")
	l.pendingOn(l.ids[3:]) // this host got the update in another way
	id := l.finish("name: p\ntarget: {packages: all}\nunavailable: 1\n" + oneWave)
	l.pendingOn(l.ids)
	for _, g := range l.hosts {
		g.report.Updates.InstalledDigest = "installed"
		g.report.Updates.Installed = &packages.Installed{Groups: []packages.Group{{Releases: []packages.Release{"nginx=2", "sudo=2"}}}}
	}
	l.tick(0)
	l.hosts[l.ids[0]].silent = true
	l.tick(10 * time.Minute)
	if _, err := l.do(state.Command{Verb: state.Revert, By: "op", Rollout: id, Packages: []string{"nginx"}}); err != nil {
		t.Fatal(err)
	}
	l.tick(time.Minute)
	l.wantLeftovers(id + "  [update nginx=2] keep 1 waiting 0")
}
