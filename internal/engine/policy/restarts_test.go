package policy

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/restart"
)

const restartsHead = "name: p\nwaves: [{size: 100%}]\n"

func TestRestartRules(t *testing.T) {
	source := []byte(restartsHead + `target: {packages: security}
packages: {exclude: ["mysql*"]}
restarts:
  never: "postgresql*"
  always: [{unit: shop.service, packages: [python3-django]}, {unit: docker}]
`)
	want := restart.Rules{Never: []string{"postgresql*"}, Excluded: []string{"mysql*"},
		Always: []restart.Trigger{{Unit: "shop.service", Packages: []string{"python3-django"}}, {Unit: "docker"}}}
	for name, read := range map[string]func([]byte) (*Policy, error){"Parse": Parse, "Reread": Reread} {
		p, err := read(source)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if !p.Restarts.Equal(want) {
			t.Errorf("%s: got %+v, want %+v", name, p.Restarts, want)
		}
	}
}

func TestRestartRuleErrors(t *testing.T) {
	const updates = "target: {packages: security}\n"
	for source, want := range map[string]string{
		"target: {reboot: needed}\nrestarts: {never: [a]}":                          "restarts applies only to",
		"target: {restart: a.service}\nrestarts: {never: [a]}":                      "restarts applies only to",
		"target: {restart: needed}\nrestarts: {always: [{unit: a, packages: [b]}]}": "changes no package",
		updates + "restarts: {never: [a], always: [{unit: a.service}]}":             "remove one of them",
		updates + "restarts: {never: ['pg*'], always: [{unit: pgbouncer}]}":         `"pg*" in restarts.never`,
		updates + "packages: {then: nothing}\nrestarts: {always: [{unit: a}]}":      "no effect",
		updates + "restarts: {never: [ssh.socket]}":                                 "such as ssh.service",
		updates + "restarts: {never: 'a, b'}":                                       "write a list: [a, b]",
		updates + "restarts: {always: [shop.service]}":                              "write {unit: shop.service}",
		updates + "restarts: {always: [{packages: [b]}]}":                           "has no unit",
		updates + "restarts: {always: [{unit: a, packages: ['b=1']}]}":              "expected the name of one package",
		updates + "restarts: [a]":                                                   "never and always",
		updates + "packages: {noRestart: [a]}":                                      "restarts: {never: [UNIT]}",
		updates + "restart: {never: [a]}":                                           "restarts: {never: [UNIT]}",
		updates + "restarts: {never: [" + strings.Repeat("a,", 65) + "]}":           "limit: 64",
	} {
		_, err := Parse([]byte(restartsHead + source))
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "line ") {
			t.Errorf("%s:\ngot %v, want a place and %q", source, err, want)
		}
	}
}
