package settings

import (
	"fmt"
	"strings"
	"testing"
)

func TestRestartRules(t *testing.T) {
	s, err := load(configDir(t, files{fileName: "restarts:\n  never: [db]\n  always:\n    - {unit: shop.service, packages: [python3-*]}\n    - {unit: docker}\n"}))
	must(t, err)
	if rules, err := s.Restarts(); fmt.Sprint(rules) != "{[db] [{shop.service [python3-*]} {docker []}] []}" || err != nil {
		t.Errorf("got %v, %v", rules, err)
	}
	for text, want := range map[string]string{
		"restarts: {never: [backup.timer]}":           "name the service, such as backup.service",
		"restarts: {never: ['a b']}":                  "expected the name of one service",
		"restarts: {always: [shop.service]}":          "{unit: shop.service}",
		"restarts: {always: [{packages: [python3]}]}": "needs a unit",
		"restarts: {newer: [db]}":                     "never",
	} {
		if _, err := load(configDir(t, files{fileName: text})); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), fileName) {
			t.Errorf("%s: got %v", text, err)
		}
	}
}
