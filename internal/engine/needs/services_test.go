package needs

import (
	"fmt"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
)

func TestStaleServicesAsNeeds(t *testing.T) {
	stale := func(unit string, uses ...string) restart.Service {
		return restart.Service{Unit: unit + ".service", Stale: restart.ByFile, Owners: []string{unit}, Uses: uses}
	}
	one := func(s restart.Service) []restart.Service { return []restart.Service{s} }
	db := restart.Service{Unit: "db.service", Owners: []string{"db"}}
	shop := restart.Service{Unit: "shop.service", Language: restart.Python, Stale: restart.ByModule}
	const sparesDB = "packages: {exclude: [db], then: restart-or-reboot}"
	for name, c := range map[string]struct {
		options, other       string
		services             []restart.Service
		reboot, drained, old bool
		want                 string
	}{
		"the next update restarts it":      {services: one(stale("web", "libssl3")), want: "restart scheduled"},
		"the next update does not":         {services: one(stale("web")), want: "restart uncovered no-policy"},
		"an older agent restarts all":      {services: one(stale("web")), old: true, want: "restart scheduled"},
		"idle units and jobs":              {services: []restart.Service{stale("getty@tty1"), {Unit: "backup.service", Stale: restart.ByFile, Exempt: reason.RestartJob}}},
		"excluded":                         {options: sparesDB, services: one(stale("db", "libssl3")), want: "db.service uncovered restart-excluded"},
		"unsafe":                           {services: one(stale("docker", "libssl3")), want: "docker.service uncovered restart-unsafe"},
		"unsafe, but always restarted":     {options: "restarts: {always: [{unit: docker}]}", services: one(stale("docker", "libssl3")), want: "docker.service scheduled"},
		"interpreted":                      {services: one(shop), want: "shop.service uncovered restart-interpreted"},
		"interpreted, with a restart run":  {other: "{restart: needed}", services: one(shop), want: "shop.service scheduled"},
		"reboot: needed restarts nothing":  {other: "{reboot: needed}", services: one(stale("web")), want: "restart uncovered no-policy"},
		"D-Bus is part of the reboot":      {services: one(stale("dbus")), reboot: true, want: "reboot uncovered no-policy"},
		"no reboot under an exempt unit":   {options: sparesDB, services: one(db), reboot: true, want: "reboot uncovered no-policy"},
		"a drain allows that reboot again": {options: sparesDB, services: one(db), reboot: true, drained: true, want: "reboot scheduled"},
	} {
		parse := func(name, text string) []*Policy {
			p, err := policy.Parse([]byte("name: " + name + "\nschedule: continuous\nwaves: [{size: 100%}]\ntarget: " + text))
			if err != nil {
				t.Fatal(err)
			}
			return []*Policy{{Policy: p, Recurs: true}}
		}
		s := Situation{Services: c.services, Described: !c.old, Drained: c.drained, NeedsReboot: c.reboot, Policies: parse("weekly", "{packages: all}\n"+c.options)}
		if c.other != "" {
			s.Others = parse("other", c.other)
		}
		s.List = inventory.DatedList{List: &packages.List{Updates: []packages.Update{{Package: packages.Package{Name: "libssl3"}}}}}
		update := Need{Fix: Update, Updates: []int{0}, Course: Course{State: Scheduled, Cause: Cause{Policy: "weekly"}}}
		var got []string
		for _, n := range s.pendingNeeds(nil, []Need{update}) {
			got = append(got, strings.TrimSpace(fmt.Sprintf("%s %s %s", n.Subject, n.State, n.Code)))
		}
		if strings.Join(got, "; ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
