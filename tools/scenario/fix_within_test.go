package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
)

const withinCVE = "CVE-2025-1001"

// TestFixWithin measures "afloat fix" with a good live patch and two bad ones, with --within and without.
// AFLOAT_FIX_HOSTS sets the size of the fleet.
func TestFixWithin(t *testing.T) {
	hosts, err := strconv.Atoi(cmp.Or(os.Getenv("AFLOAT_FIX_HOSTS"), "30"))
	if err != nil {
		t.Fatal(err)
	}
	t.Run("within", func(t *testing.T) { measureFix(t, hosts, "--within 15m") })
	t.Run("default", func(t *testing.T) { measureFix(t, hosts, "") })
}

func measureFix(t *testing.T, hosts int, flag string) {
	const within = 15 * time.Minute
	speed := fmt.Sprintf("bench %d hosts, fix %s", hosts, cmp.Or(flag, "at the default pace"))
	good := playFix(t, hosts, flag, "")
	fmt.Printf("%s: 95%% protected after %s, all after %s (plan: %s; %s)\n", speed, good.most, good.all, good.plan.Takes().Round(time.Second), good.plan.Steps[0].Pace)
	if inTime := good.most <= within; good.all == 0 || inTime != (flag != "") { // the default pace is the control
		t.Errorf("%s: %d hosts were patched, 95%% after %s", speed, good.reached, good.most)
	}
	for _, cost := range good.plan.Costs {
		after := max(time.Second, time.Duration(cost.AfterS)*time.Second)
		bad := playFix(t, hosts, flag, fmt.Sprintf("crashes live patch * %s", after))
		fmt.Printf("%s: a patch that crashes after %s reached %d hosts, and crashed %d (plan: up to %d)\n", speed, after, bad.reached, bad.crashed, cost.Hosts)
		if bad.crashed == 0 || bad.reached > cost.Hosts || 2*bad.reached < cost.Hosts {
			t.Errorf("%s: the plan's cost does not agree with that", speed)
		}
	}
}

// fixOutcome is taken from the true state of the hosts. Its times are virtual.
type fixOutcome struct {
	plan             api.FixPlan
	reached, crashed int
	most, all        time.Duration
}

func playFix(t *testing.T, hosts int, flag, fault string) (out fixOutcome) {
	t.Helper()
	var log strings.Builder
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%v\n%s", err, &log)
		}
	}
	w, err := newWorld(t.Context())
	must(err)
	defer func() { must(w.close()) }()
	r, file := newRunner(w, &log), t.TempDir()+"/plan.json"
	must(r.play(t.Context(), strings.NewReader(fmt.Sprintf("join web %d\ncve %s exploited\nlive-patch patch\n%s\nmeasure\n$ afloat fix %[2]s %[4]s --yes --no-wait -o json >%s\nexpect exit 0\n",
		hosts, withinCVE, fault, flag, file))))
	printed, err := os.ReadFile(file)
	must(cmp.Or(err, json.Unmarshal(printed, &out.plan)))
	start, reached, crashed := r.now(), map[int]bool{}, map[int]bool{}
	for step := 15 * time.Second; r.now().Sub(start) < out.plan.Takes()+time.Hour && (fault != "" || out.all == 0); {
		must(r.waitUntil(t.Context(), r.now().Add(step)))
		if r.now().Sub(start) >= 30*time.Minute {
			step = time.Minute
		}
		for i, h := range r.hosts {
			if r.agents.State(i).Boots > h.measured.Boots {
				crashed[i] = true
			}
			if crashed[i] || len(r.agents.Runs(i, "live")) > 0 {
				reached[i] = true
			}
		}
		if 100*len(reached) >= 95*hosts {
			out.most = cmp.Or(out.most, r.now().Sub(start))
		}
		if len(reached) == hosts {
			out.all = cmp.Or(out.all, r.now().Sub(start))
		}
	}
	out.reached, out.crashed = len(reached), len(crashed)
	return out
}
