package compat

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
)

// TestStoredPolicyThatIsNowInvalid upgrades a server that has stored a severity as a package's name.
func TestStoredPolicyThatIsNowInvalid(t *testing.T) {
	if !full() {
		t.Skip("builds an earlier release: make compat runs it")
	}
	const rest = "\nschedule: Tue 09:00 UTC\nunavailable: 1\n"
	w := newWorld(t, built(t, "6429702a"))
	w.write("old.yaml", []byte("name: old\ntarget: {packages: critical}"+rest))
	w.write("edited.yaml", []byte("name: old\ntarget: {packages: high}"+rest))
	w.write("weekly.yaml", []byte("name: weekly\ntarget: {packages: security}"+rest))
	kill := w.serveAt(free(t), "127.0.0.1:0")
	w.afloat("apply", "old.yaml")
	before := decode[api.StoredPolicy](t, w.json("policy", "show", "old"))
	kill()
	w.server = today(t)
	w.serve()

	if p := decode[api.StoredPolicy](t, w.json("policy", "show", "old")); p.Target != before.Target || p.Schedule != before.Schedule {
		t.Errorf("got %+v, stored %+v", p, before)
	}
	if out := w.afloat("apply", "old.yaml", "weekly.yaml"); !strings.Contains(out, "minSeverity") || !strings.Contains(out, "weekly created") {
		t.Errorf("apply must warn about one policy and store the other:\n%s", out)
	}
	w.exits(1, "afloat", "policy", "run", "old")
	w.exits(1, "afloat", "apply", "edited.yaml")
}
