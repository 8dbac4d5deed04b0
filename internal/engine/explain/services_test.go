package explain

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestServiceWarnings(t *testing.T) {
	running := []restart.Service{
		{Unit: "db.service", Owners: []string{"db"}, Uses: []string{"libssl3"}},
		{Unit: "shop.service", Language: restart.Python},
		{Unit: "web.service", Uses: []string{"libssl3"}},
	}
	const never = "restarts: {never: [db]}\n"
	for name, c := range map[string]struct {
		options, update string
		drained         bool
		want            []string
	}{
		"drained":            {update: "libssl3", drained: true},
		"no drain":           {update: "libssl3", want: []string{"clients may notice the restarts"}},
		"nothing restarts":   {update: "tzdata"},
		"then: nothing":      {update: "libssl3", options: "packages: {then: nothing}"},
		"reboot is withheld": {update: "tzdata", options: never + "packages: {then: restart-or-reboot}", want: []string{"would stop the exempt db.service"}},
		"drained reboot":     {update: "tzdata", options: never + "packages: {then: restart-or-reboot}", drained: true},
		"then: reboot":       {update: "tzdata", options: never + "packages: {then: reboot}", want: []string{"notice the reboot", "also stops the exempt db.service"}},
		"own package":        {update: "db", options: never, want: []string{"packages.exclude"}},
		"interpreted":        {update: "python3-django", want: []string{"shop.service may keep running old modules"}},
		"always":             {update: "python3-django", options: "restarts: {always: [{unit: shop}]}", drained: true},
	} {
		p, err := policy.Parse([]byte("name: p\ntarget: {packages: all}\nwaves: [{size: 100%}]\n" + c.options))
		if err != nil {
			t.Fatal(err)
		}
		update := packages.Package{Name: c.update}
		f := serviceForecast{policy: p}
		f.add(&serviceGroup{running: running, hosts: hostSample{1, []string{"h1"}}, serviceCase: serviceCase{services: &wire.Services{Units: running, Drained: c.drained},
			list: &packages.List{Updates: []packages.Update{{Package: update}}}, set: &packages.Set{Packages: []packages.Package{update}}}})
		got := f.warnings()
		if len(got) != len(c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
			continue
		}
		for i, want := range c.want {
			if !strings.Contains(got[i], want) {
				t.Errorf("%s: got %q, want %q", name, got[i], want)
			}
		}
	}
}
