package restart

import (
	"fmt"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/base/reason"
)

func stack() []Service {
	return []Service{
		{Unit: "backup.service", Uses: []string{"libssl3"}, Exempt: reason.RestartJob},
		{Unit: "dbus.service", Uses: []string{"libc6"}, Exempt: reason.RestartUnsafe},
		{Unit: "docker.service", Uses: []string{"libc6"}, Exempt: reason.RestartUnsafe},
		{Unit: "nginx.service", Owners: []string{"nginx", "nginx-common"}, Uses: []string{"libssl3"}},
		{Unit: "postgresql@15-main.service", Aliases: []string{"postgresql.service"}, Owners: []string{"postgresql-15"}, Uses: []string{"libssl3"}},
		{Unit: "redis-server.service", Aliases: []string{"redis.service"}, Uses: []string{"liblzf1"}, Dependents: []string{"worker.service"}},
		{Unit: "runner.service", Uses: []string{"libyaml"}, Exempt: reason.RestartNeedrestart},
		{Unit: "shop.service", Language: Python},
		{Unit: "worker.service"},
	}
}

func describe(o Outcome) string { return fmt.Sprintf("{%v %v}", o.Restart, o.Left) }

func TestForecast(t *testing.T) {
	always := func(unit string, packages ...string) Rules { return Rules{Always: []Trigger{{unit, packages}}} }
	never := func(unit string) Rules { return Rules{Never: []string{unit}} }
	const withoutDatabase = "{[nginx.service] [{backup.service restart-job} {postgresql@15-main.service %s}]}"
	for _, c := range []struct {
		name, changed string
		policy, host  Rules
		want          string
	}{
		{"an unrelated package", "afloat-agent", Rules{}, Rules{}, "{[] []}"},
		{"a library", "libssl3", Rules{}, Rules{}, "{[nginx.service postgresql@15-main.service] [{backup.service restart-job}]}"},
		{"an excluded package's unit", "libssl3", Rules{Excluded: []string{"postgresql*"}}, Rules{}, fmt.Sprintf(withoutDatabase, reason.RestartExcluded)},
		{"never by pattern", "libssl3", never("postgresql*"), Rules{}, fmt.Sprintf(withoutDatabase, reason.RestartNever)},
		{"never by the unit that it is part of", "libssl3", never("postgresql"), Rules{}, fmt.Sprintf(withoutDatabase, reason.RestartNever)},
		{"never by template", "libssl3", never("postgresql@.service"), Rules{}, fmt.Sprintf(withoutDatabase, reason.RestartNever)},
		{"never by a pattern of templates", "libssl3", never("postgres*@"), Rules{}, fmt.Sprintf(withoutDatabase, reason.RestartNever)},
		{"the host's never beats the policy", "libssl3", always("postgresql*"), never("postgresql*"), fmt.Sprintf(withoutDatabase, reason.RestartNeverHost)},
		{"the policy's never beats the host", "libssl3", never("postgresql*"), always("postgresql*"), fmt.Sprintf(withoutDatabase, reason.RestartNever)},
		{"its own package", "nginx-common", Rules{}, Rules{}, "{[nginx.service] []}"},
		{"a module", "python3-django", Rules{}, Rules{}, "{[] [{shop.service restart-interpreted}]}"},
		{"another language's module", "libjson-perl", Rules{}, Rules{}, "{[] []}"},
		{"a module that the policy names", "python3-django", always("shop", "python3-dj*"), Rules{}, "{[shop.service] []}"},
		{"a module that the host names", "python3-django", Rules{}, always("shop", "python3-django"), "{[shop.service] []}"},
		{"a module that the rule does not name", "python3-flask", always("shop", "python3-django"), Rules{}, "{[] [{shop.service restart-interpreted}]}"},
		{"the defaults", "libc6", Rules{}, Rules{}, "{[] [{dbus.service restart-by-reboot} {docker.service restart-unsafe}]}"},
		{"an overruled default", "libc6", always("docker"), Rules{}, "{[docker.service] [{dbus.service restart-by-reboot}]}"},
		{"needrestart beats the policy", "libyaml", always("runner"), Rules{}, "{[] [{runner.service restart-needrestart}]}"},
		{"the host beats needrestart", "libyaml", Rules{}, always("runner"), "{[runner.service] []}"},
		{"a dependent restarts too", "liblzf1", Rules{}, Rules{}, "{[redis-server.service worker.service] []}"},
		{"an exempt dependent", "liblzf1", never("worker"), Rules{}, "{[] [{redis-server.service restart-propagates}]}"},
		{"never by alias", "liblzf1", never("redis.service"), Rules{}, "{[] [{redis-server.service restart-never}]}"},
	} {
		services := stack()
		for i := range services {
			c.host.OfHost(&services[i])
		}
		changed := []string{c.changed}
		forecast := c.policy.Forecast(services, changed)
		if got := describe(forecast); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
		for i := range services {
			services[i].Stale = services[i].CauseOf(changed)
		}
		if done := c.policy.AfterUpdate(services, changed); !done.Equal(forecast) {
			t.Errorf("%s: the host does %v, but the forecast was %v", c.name, done, forecast)
		}
	}
}

func TestNeededAlsoRestartsInterpretedServices(t *testing.T) {
	services := []Service{{Unit: "db.service", Stale: ByFile}, {Unit: "fresh.service"}, {Unit: "shop.service", Stale: ByModule}}
	if got := describe(Rules{Never: []string{"db"}}.Needed(services)); got != "{[shop.service] [{db.service restart-never}]}" {
		t.Errorf("got %s", got)
	}
}

func TestOnlyDeliberateExemptionsProtectAgainstReboots(t *testing.T) {
	got := Rules{Excluded: []string{"postgresql*"}}.Protected(stack())
	if !slices.Equal(got, []string{"postgresql@15-main.service", "runner.service"}) {
		t.Errorf("got %v", got)
	}
}

func TestNamedRestartMeetsTheHostsRules(t *testing.T) {
	services := stack()
	for i := range services {
		Rules{Never: []string{"worker", "postgresql@*"}}.OfHost(&services[i])
	}
	for unit, want := range map[string]string{"redis.service": "worker.service", "postgresql.service": "postgresql@15-main.service", "nginx.service": ""} {
		if got := ExemptByHost(services, unit); got != want {
			t.Errorf("%s: got %q, want %q", unit, got, want)
		}
	}
}

func TestWithDependents(t *testing.T) {
	for unit, want := range map[string]string{
		"postgresql.service":   "[postgresql.service postgresql@15-main.service]",
		"redis-server.service": "[redis-server.service worker.service]",
		"stopped.service":      "[stopped.service]",
	} {
		if got := fmt.Sprint(WithDependents(stack(), unit)); got != want {
			t.Errorf("%s: got %s, want %s", unit, got, want)
		}
	}
}
