package main

import (
	"io"
	"slices"
	"strings"
	"testing"
)

// Each control is a script that passes, and a line in place of "#sabotage" after which it must fail.
func TestEachLoneInvariantHasAControl(t *testing.T) {
	const blocks = `"$STATE/solo-1/blocked-packages.json"`
	for _, c := range []struct {
		name, script, sabotage string
		breaks                 invariant
	}{
		{name: "a good update is blocked", breaks: loneArrives, script: "wait 1d\npublish openssl 1.1\n#sabotage\nwait 2d",
			sabotage: `$ echo '[{"packages": [{"name": "openssl", "arch": "amd64", "version": "1.1"}]}]' >` + blocks},
		{name: "the block of a bad update is lost", breaks: loneUndone, sabotage: "$ rm " + blocks,
			script: "bad openssl 1.1\npublish openssl 1.1\n" + strings.Repeat("wait 1d\n#sabotage\n", 4)},
		{name: "a bad version stays", breaks: loneUndone, sabotage: "put solo-1 openssl 1.1",
			script: "bad openssl 1.1\npublish openssl 1.1\nuntil 2025-11-04T06:00\nwait 100s\n#sabotage\nwait 1h"},
		{name: "the old version fails too", breaks: loneServes, sabotage: "bad openssl 1.0.1",
			script: "bad openssl 1.1\npublish openssl 1.1\nput solo-1 openssl 1.0.1\nuntil 2025-11-04T06:00\nwait 5s\n#sabotage\nwait 1h"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			violated := func(script string) (all []invariant) {
				r, err := play(t.Context(), strings.NewReader("check\nlone solo 1\n"+script), io.Discard)
				if r == nil || (err != nil) != (len(r.violations()) > 0) {
					t.Fatalf("the script failed with: %v", err)
				}
				for _, v := range r.violations() {
					t.Log(v)
					all = append(all, v.invariant)
				}
				return all
			}
			if got := violated(c.script); len(got) > 0 {
				t.Errorf("without the sabotage, the script violates %v", got)
			}
			if got := violated(strings.ReplaceAll(c.script, "#sabotage", c.sabotage)); !slices.Contains(got, c.breaks) {
				t.Errorf("the sabotage violates %v, want %s", got, c.breaks)
			}
		})
	}
}

func TestLoneHostsLeaveTheFleetsScriptAlone(t *testing.T) {
	fleetLines := func(l *life) []string {
		return slices.DeleteFunc(strings.Split(l.script(), "\n"), func(text string) bool {
			return strings.HasPrefix(text, "until ") || strings.Contains(text, " lone")
		})
	}
	with := generate(1, 52).withLoneHosts(1)
	if !strings.Contains(with.script(), "\nlone ") || !slices.Equal(fleetLines(with), fleetLines(generate(1, 52))) {
		t.Error("the script has no lone hosts, or they have changed the fleet's lines")
	}
}
