package control

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/shield"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const shieldNow = "feed: {exploited: {shield: now}}\n"

func TestWhichExploitedCVEsAreShielded(t *testing.T) {
	const module, rootOnly, builtIn, header = "net/rds/a.c", "net/x25/a.c", "mm/a.c", "include/a.h"
	for name, tc := range map[string]struct {
		policy         string
		files, blocked []string
		debts          int
	}{
		"now":                      {shieldNow, []string{module}, []string{"rds"}, 0},
		"now with debt":            {shieldNow + payDebt, []string{module}, []string{"rds"}, 1},
		"never":                    {"feed: {shield: never}", []string{module}, nil, 1},
		"only root loads it":       {shieldNow, []string{rootOnly}, []string{"x25"}, 0},
		"only root, by default":    {"", []string{rootOnly}, nil, 0},
		"partly built in":          {shieldNow, []string{module, builtIn, header}, []string{"rds"}, 1},
		"partly built in, default": {"", []string{module, builtIn}, nil, 1},
		"built in":                 {shieldNow, []string{builtIn}, nil, 1},
		"common header":            {shieldNow, []string{header}, nil, 1},
	} {
		t.Run(name, func(t *testing.T) {
			l := newFeedLab(t, 1, shortWaves+tc.policy)
			host := &l.hosts["h1"].report
			host.Shield = &wire.Shield{Watched: 40}
			l.tick(0)
			l.v.Learn(cve.NewLookup(&cve.Data{
				Records: []cve.Record{{ID: exploitedCVE, Files: tc.files, Exploited: "2026-11-20", Spans: []cve.Span{"4.1:6.1.193:"}}},
				Kernels: []*cve.Kernel{{
					ID:        kernelA,
					Files:     map[string][]string{module: {"rds"}, rootOnly: {"x25"}, builtIn: {cve.Vmlinux}, header: {"rds", cve.Vmlinux, "x25"}},
					Ways:      map[string]cve.Way{"x25": cve.ByRoot},
					Blockable: map[string][]string{"rds": nil, "x25": nil},
				}},
			}))
			l.pass(30 * time.Minute)
			debts := len(explain.Ledger(l.s, l.v.Inventory))
			if got := host.Shield.Blocks(); !slices.Equal(got, tc.blocked) || debts != tc.debts || l.s.Begun != len(tc.blocked) {
				t.Errorf("%d rollouts block %v with %d debts, want %v with %d", l.s.Begun, got, debts, tc.blocked, tc.debts)
			}
			l.checkReplay()
		})
	}
}

func TestSpentShieldsLeaveRoomForNewOnes(t *testing.T) {
	l := newFeedLab(t, 1, shortWaves)
	l.learn(exploitedIn("net/rds/a.c"))
	h := *l.v.Host("h1")
	h.Report.Shield = &wire.Shield{}
	for i := range shield.MaxOrders {
		h.Report.Shield.Orders = append(h.Report.Shield.Orders, fmt.Sprintf("r%d/rds/30/%s", i, exploitedCVE))
	}
	if eligible.MayShield(l.v.Inventory, &h) {
		t.Error("a host whose orders are all in force would get another")
	}
	h.Report.Kernel = kernelFixed
	if !eligible.MayShield(l.v.Inventory, &h) {
		t.Error("a host whose orders are all lifted gets no other")
	}
}
