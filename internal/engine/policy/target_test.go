package policy

import (
	"strings"
	"testing"
)

// Released servers stored these spellings as they were written.
func TestStoredTargetSpellings(t *testing.T) {
	want := Target{Action: Module, Name: "b", From: "a"}
	for _, target := range []string{
		"target: {module: b, from: a}",
		"target: {module: b, from: a, live: , kernel: ''}",
		"target: {module: b, from: a, restart: null, cve: ~}",
		"target:\n  \"module\": 'b'\n  from: |-\n    a",
		"reason: &r b\ntarget: {module: *r, from: a}",
		"target: &t {module: &m b, from: a}",
		"target:\n  <<: {module: b}\n  from: a",
	} {
		if p, err := parseStored([]byte("name: x\n" + target + "\n")); err != nil || p.Target != want {
			t.Errorf("%s: got %+v (%v)", target, p, err)
		}
	}
	if _, err := parseStored([]byte("name: x\ntarget: {module: b, later: a}\n")); err == nil || !strings.Contains(err.Error(), `unknown field "later"`) {
		t.Errorf("an unknown key: %v", err)
	}
}
