package gate

import (
	"encoding/json"
	"strconv"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

func minute(m float64) time.Time {
	return time.Unix(1_700_000_000, 0).UTC().Add(time.Duration(m * float64(time.Minute)))
}

func TestFilter(t *testing.T) {
	type step struct {
		host    string
		domains []string
		at      float64 // minutes
		want    bool
	}
	r1, r2 := []string{"rack=r1", "power=p1"}, []string{"rack=r2", "power=p1"}
	for name, steps := range map[string][]step{
		"a host in a crash loop counts every ten minutes": {
			{"a", nil, 0, true}, {"a", nil, 4, false}, {"a", nil, 9.9, false}, {"a", nil, 10, true}, {"b", nil, 10, true},
		},
		"a rack that loses power counts once": {
			{"a", r1, 0, true}, {"b", r1, 0.1, false}, {"c", r1, 4.9, false}, {"d", r1, 5, true},
		},
		"racks on one power domain count once": {
			{"a", r1, 0, true}, {"b", r2, 1, false}, {"c", []string{"rack=r3"}, 1, true},
		},
		"a late report of an earlier crash is compared by when it happened": {
			{"a", r1, 60, true}, {"b", r1, 57, false}, {"c", r1, 50, true}, {"d", r1, 53, false},
		},
		"a crash that did not count starts no quiet time": {
			{"a", r1, 0, true}, {"b", r1, 4, false}, {"b", r1, 6, true},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var f Filter
			for i, s := range steps {
				if got := f.Count(Crash{Host: fleet.HostID(s.host), Domains: s.domains, At: minute(s.at)}); got != s.want {
					t.Errorf("step %d, %s at %v: counts = %v, want %v", i, s.host, s.at, got, s.want)
				}
			}
		})
	}
}

func TestFilterForgets(t *testing.T) {
	var f Filter
	f.Count(Crash{Host: "a", Domains: []string{"rack=r1"}, At: minute(0)})
	f.Count(Crash{Host: "b", At: minute(7)})
	f.Forget(minute(5))
	if len(f.Counted) != 1 || f.Count(Crash{Host: "b", At: minute(8)}) {
		t.Errorf("after Forget: %v", f.Counted)
	}
}

// No host counts twice within its quiet time, no domain within its own, and a
// Filter restored from JSON goes on as the one that was stored.
func TestFilterProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var f Filter
		var counted []Crash
		for i := range rapid.IntRange(1, 60).Draw(t, "n") {
			host := rapid.IntRange(0, 5).Draw(t, "host")
			e := Crash{
				Host:    fleet.HostID(strconv.Itoa(host)),
				Domains: []string{"rack=" + strconv.Itoa(host/2)},
				At:      minute(rapid.Float64Range(0, 60).Draw(t, "at")),
			}
			if i%7 == 3 {
				f = throughJSON(t, f)
			}
			if f.Count(e) {
				counted = append(counted, e)
			}
		}
		for i, a := range counted {
			for _, b := range counted[:i] {
				apart := a.At.Sub(b.At).Abs()
				if a.Host == b.Host && apart < HostQuiet || a.Domains[0] == b.Domains[0] && apart < DomainQuiet {
					t.Fatalf("%+v and %+v both count", a, b)
				}
			}
		}
	})
}

func throughJSON(t *rapid.T, f Filter) Filter {
	stored, err := json.Marshal(f)
	if err != nil {
		t.Fatal(err)
	}
	var back Filter
	if err := json.Unmarshal(stored, &back); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(f, back); diff != "" {
		t.Fatalf("JSON changes the filter:\n%s", diff)
	}
	return back
}
