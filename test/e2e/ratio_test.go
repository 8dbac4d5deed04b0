package e2e

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/model/bundle"
)

// pairs is how often each chore is timed with the live patch and without it.
const pairs = 11

// ratios prints what a live patch costs: the median of the pairs' ratios with their spread. The
// module goes on and comes off by turns, so that whatever else the machine does hits both.
func (w *world) ratios(host, file string) {
	w.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		w.Fatal(err)
	}
	live, err := bundle.Decode(data)
	if err != nil {
		w.Fatal(err)
	}
	name := live.Manifest.Module
	if err := w.host(host).Put(w.Context(), "/tmp/patch.ko", 0o644, live.Payload); err != nil {
		w.Fatal(err)
	}
	w.guest(host, "sh", "-c", "rmmod "+name+" 2>/dev/null; true") // the agent leaves it to the next boot
	w.guest(host, "killall", "-STOP", "afloat-agent")             // it would look into each change, on the one processor
	defer w.guest(host, "killall", "-CONT", "afloat-agent")
	each := map[string][]float64{}
	for i := range pairs {
		on := i%2 == 0 // each side comes right after a change as often as the other
		without := w.chores(host)
		w.turn(host, name, on)
		with := w.chores(host)
		if !on {
			with, without = without, with
		}
		for chore := range with {
			each[chore] = append(each[chore], with[chore]/without[chore])
		}
	}
	w.turn(host, name, false)
	for _, chore := range slices.Sorted(maps.Keys(each)) {
		fmt.Printf("bench_%s_ratio %s\n", chore, judged(each[chore]))
	}
}

// turn loads or reverts the live patch in /tmp/patch.ko.
func (w *world) turn(host, module string, on bool) {
	w.Helper()
	if on {
		w.guest(host, "insmod", "/tmp/patch.ko")
		w.settled(host, 1)
		return
	}
	w.guest(host, "sh", "-c", "for p in /sys/kernel/livepatch/*/enabled; do echo 0 >$p; done")
	w.settled(host, 0)
	w.until("the module to be unloaded", time.Minute, func() bool {
		_, err := w.host(host).Run(w.Context(), "rmmod", module)
		return err == nil
	})
}

// chores are the nanoseconds that each takes on a host.
func (w *world) chores(host string) map[string]float64 {
	w.Helper()
	out := map[string]float64{}
	for line := range strings.Lines(w.guest(host, "lab-guest", "chores")) {
		name, took := "", 0.0
		if _, err := fmt.Sscan(line, &name, &took); err != nil {
			w.Fatalf("%q: %v", line, err)
		}
		out[name] = took
	}
	return out
}

// judged holds ratios against the goal. The third least and the third greatest of 11 bound the true
// median with 93 % confidence.
func judged(ratios []float64) string {
	const goal = 1.03
	slices.Sort(ratios)
	low, high := ratios[2], ratios[pairs-3]
	said := "the goal of 1.03 is inside the noise: nothing is claimed"
	if high < 1/goal {
		said = "faster with it, which only noise explains: nothing is claimed"
	} else if high <= goal {
		said = "within the goal of 1.03"
	} else if low > goal {
		said = "above the goal of 1.03"
	}
	return fmt.Sprintf("%.3f (%d pairs: %.3f to %.3f; %s)", ratios[pairs/2], pairs, low, high, said)
}

// settled waits until so many live patches are there and no transition is under way.
func (w *world) settled(host string, patches int) {
	w.Helper()
	w.until("the transition to end", 2*time.Minute, func() bool {
		out := w.guest(host, "sh", "-c", "cat /sys/kernel/livepatch/*/transition 2>/dev/null; true")
		return strings.Count(out, "0") == patches && !strings.Contains(out, "1")
	})
}
