package full

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// This file says where the time of a package rollout goes.

// tick is the unit of the times in /proc.
const tick = 10 * time.Millisecond

// processorTimes returns the time that the machine has worked, and that of each agent and server, by its directory in /proc.
func (b *updateBench) processorTimes() (busy time.Duration, own map[string]time.Duration) {
	sum := func(fields ...string) (total time.Duration) {
		for _, field := range fields {
			ticks, err := strconv.Atoi(field)
			b.must(err)
			total += time.Duration(ticks) * tick
		}
		return total
	}
	machine, err := os.ReadFile("/proc/stat")
	b.must(err)
	f := strings.Fields(string(machine))
	busy, own = sum(f[1], f[2], f[3], f[6], f[7]), map[string]time.Duration{} // all but idle, waiting and stolen
	files, err := filepath.Glob("/proc/[0-9]*/stat")
	b.must(err)
	for _, file := range files {
		stat, _ := os.ReadFile(file) // the process may have ended
		if f := strings.Fields(string(stat)); len(f) > 14 && (f[1] == "(afloat-agent)" || f[1] == "(afloat)") {
			own[file] = sum(f[13], f[14])
		}
	}
	return busy, own
}

// accounted is timed for all hosts. It prints the processor time per host, and the part that is afloat's own code.
func (b *updateBench) accounted(name string, update func()) time.Duration {
	var busy, own time.Duration
	took := b.timed(func() {
		busyBefore, before := b.processorTimes()
		update()
		busyAfter, after := b.processorTimes()
		busy = busyAfter - busyBefore
		for process, used := range after {
			own += used - before[process]
		}
	}, b.Hosts()...)
	hosts := float64(len(b.Hosts()))
	fmt.Printf("bench packages_%s_round %.2f s\n", name, took.Seconds())
	fmt.Printf("bench packages_%s_cpu %.2f s/host\n", name, busy.Seconds()/hosts)
	fmt.Printf("bench packages_%s_cpu_own %.2f s/host\n", name, own.Seconds()/hosts)
	return took
}

// updateSteps are what a host does from its order on, each with the line in the journal that ends it.
var updateSteps = []struct {
	name string
	end  *regexp.Regexp
}{
	{"", regexp.MustCompile(`record=desired`)},
	{"checks_before", regexp.MustCompile(`record=leaving`)},
	{"drain", regexp.MustCompile(`record=update-begun`)},
	{"apt", regexp.MustCompile(`afloat-packages-\w+\.service: Deactivated`)},
	{"checks_after", regexp.MustCompile(`record=entering`)},
	{"return", regexp.MustCompile(`record=entered`)},
}

// printSteps divides the time of a rollout among the steps. The first host has gone alone, and the others
// have shared the budget. The rest is the time in which the budget was not used up.
func (b *updateBench) printSteps(name string, took time.Duration) {
	var all [][]float64
	first := 0
	for i, h := range b.Hosts() {
		ends := make([]float64, len(updateSteps))
		for line := range strings.Lines(b.script(h, "journalctl --quiet --output=short-unix")) {
			for step, x := range updateSteps {
				if x.end.MatchString(line) && (step > 0 || ends[1] == 0) { // the order is the last one before the drain
					at, err := strconv.ParseFloat(strings.Fields(line)[0], 64)
					b.must(err)
					ends[step] = at
				}
			}
		}
		if all = append(all, ends); ends[0] < all[first][0] {
			first = i
		}
	}
	rest := took.Seconds()
	for step := 1; step < len(updateSteps); step++ {
		share := 0.0
		for i, ends := range all {
			spent := ends[step] - ends[step-1]
			if spent < 0 || ends[step-1] == 0 {
				b.Fatalf("the journal of %s lacks the step %s: %v", b.Hosts()[i].Name, updateSteps[step].name, ends)
			}
			if i != first {
				spent /= float64(b.batchSize())
			}
			share += spent
		}
		rest -= share
		fmt.Printf("bench packages_%s_step_%s %.2f s\n", name, updateSteps[step].name, share)
	}
	fmt.Printf("bench packages_%s_step_rest %.2f s\n", name, rest)
}

// printPrograms prints how many outside programs an agent has logged since a time, on average.
func (b *updateBench) printPrograms(name string, since time.Time) {
	count := 0
	for _, h := range b.Hosts() {
		count += strings.Count(b.script(h, fmt.Sprint("journalctl --quiet --output=cat --since=@", since.Unix())), `msg="ran a program"`)
	}
	fmt.Printf("bench packages_%s_programs_run %.0f programs/host\n", name, float64(count)/float64(len(b.Hosts())))
}
