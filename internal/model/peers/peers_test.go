package peers

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/restart"
)

func TestGroupIsTheReachableServices(t *testing.T) {
	group := Of([]restart.Service{
		{Unit: "ssh.service", Listens: true}, {Unit: "systemd-resolved.service", Listens: true}, {Unit: "cron.service"},
		{Unit: "postgresql@15-main.service", Listens: true}, {Unit: "postgresql@16-main.service", Listens: true}, {Unit: "nginx.service", Listens: true},
	})
	if group != "nginx,postgresql" || !group.Runs("postgresql@17-main.service") || group.Runs("cron.service") || group.Without("nginx.service") != "postgresql" {
		t.Errorf("the group is %q, want nginx,postgresql", group)
	}
}

func TestLongGroupsStayApart(t *testing.T) {
	long := func(last string) Group {
		return Of([]restart.Service{{Unit: strings.Repeat("a", 2*maxName), Listens: true}, {Unit: last, Listens: true}})
	}
	if a, b := long("b"), long("c"); a == b || len(a) > maxName {
		t.Errorf("the groups are %q and %q, want two of at most %d bytes", a, b, maxName)
	}
}
