package control

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestDrainHookAgainstCheck(t *testing.T) {
	for check, warns := range map[string]bool{
		`tcp: "localhost:5432"`: true, `http: "http://localhost/"`: true, "unit: postgresql@15-main.service": true,
		`tcp: "localhost:6379"`: false, `http: "https://localhost/"`: false, "unit: nginx.service": false,
	} {
		l := newNeedyLab(t)
		for _, h := range l.hosts {
			h.report.PolicyChecks = wire.ChecksOn
		}
		l.hosts["h2"].report.DrainStops = []wire.DrainStop{{Hook: "10-db", Units: []string{"postgresql.service"}, Ports: []string{"80", "5432"}}}
		l.tick(0)
		id, err := l.startTarget("target: {reboot: always}\nchecks: [{" + check + "}]")
		if err != nil {
			t.Fatal(err)
		}
		got := strings.Join(command.SelectorWarnings(l.s, l.v.Inventory, l.s.Rollout(id).Policy), "\n")
		if named := strings.Contains(got, "drain.d/10-db") && strings.Contains(got, "so h2 would"); named != warns {
			t.Errorf("%s: the warnings are %q", check, got)
		}
	}
}
