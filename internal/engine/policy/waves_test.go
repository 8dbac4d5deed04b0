package policy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

// A policy without waves gets those that suit the fleet: one host first.
func TestWavesByFleetSize(t *testing.T) {
	const source = "name: x\ntarget: {live: x}\nselect: env=prod"
	for hosts, want := range map[int]string{0: "100%", 1: "100%", 3: "1 100%", 10: "1 2 6 100%", 300: "1 2 6 18 54 162 100%", 1_000_000: "1000 2000 6000 18000 54000 162000 486000 100%"} {
		text := WithWaves([]byte(source), func(s fleet.Selector) int {
			if s.String() != "env=prod" {
				t.Errorf("asked for %q", s)
			}
			return hosts
		})
		p, err := Parse(text)
		if err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		var got []string
		for _, w := range p.Waves {
			got = append(got, fmt.Sprint(w.Size))
			if w.Soak == 0 {
				t.Errorf("wave %s of %d hosts does not soak", w.Name, hosts)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%d hosts get waves of %v, want %s", hosts, got, want)
		}
	}
	for _, same := range []string{source + "\nwaves: [{size: 1}]", "name: [", ""} {
		if got := WithWaves([]byte(same), func(fleet.Selector) int { return 9 }); string(got) != same {
			t.Errorf("%q became %q", same, got)
		}
	}
}
