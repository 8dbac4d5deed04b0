package update

import (
	"context"
	"fmt"
	"testing"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/standalone"
)

type setRecorder struct {
	pkgmgr.Manager
	set *packages.Set
}

func (m *setRecorder) Prepare(_ context.Context, set *packages.Set) (pkgmgr.Transaction, error) {
	m.set = set
	return pkgmgr.Transaction{}, nil
}

func TestExclusionsBindOrders(t *testing.T) {
	pattern, err := standalone.ParsePattern("db*")
	if err != nil {
		t.Fatal(err)
	}
	m := &setRecorder{}
	u := New(Config{State: t.TempDir(), Exclusions: standalone.Exclusions{Exclude: standalone.Patterns{pattern}}}, Host{Manager: m})
	db, web := packages.Package{Name: "db", Version: "2"}, packages.Package{Name: "web", Version: "2"}
	tx, err := u.resolve(t.Context(), &packages.Set{Packages: []packages.Package{db, web}, Dependencies: []packages.Package{{Name: "db-common"}}})
	if got := fmt.Sprint(m.set.Packages, m.set.Dependencies); err != nil || got != "[web=2] []" || !leavesOut(tx, reason.PackageHeld) {
		t.Errorf("prepared %s and left out %v: %v", got, tx.LeftOut, err)
	}
	list := packages.List{Updates: []packages.Update{{Package: db}, {Package: web}}}
	u.markExcluded(&list)
	if !list.Updates[0].Held || list.Updates[1].Held || len(list.LeftOut) != 1 {
		t.Errorf("reported %#v", list)
	}
}

func TestOnlyTheAdministratorsBlocksAreReportedAsHolds(t *testing.T) {
	web := packages.Package{Name: "web", Version: "2"}
	for cause, want := range map[reason.Code]reason.Code{
		reason.PackageBlocked: reason.PackageHeld, reason.PackageUnhealthy: reason.PackageUnhealthy, reason.PackageInstallFailed: reason.PackageInstallFailed,
	} {
		u := New(Config{State: t.TempDir()}, Host{Manager: &setRecorder{}})
		if err := WriteBlocks(u.State, []Block{{Packages: []packages.Package{web}, Code: cause}}); err != nil {
			t.Fatal(err)
		}
		list := packages.List{Updates: []packages.Update{{Package: web}}}
		if err := u.holdBlocked(&list); err != nil || !list.Updates[0].Held || list.LeftOut[0].Code != want {
			t.Errorf("a block for %s is reported as %v (%v)", cause, list.LeftOut, err)
		}
	}
}
