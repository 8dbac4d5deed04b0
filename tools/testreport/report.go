package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const module = "github.com/afloat-project/afloat/"

// event is one line of "go test -json"; see "go doc test2json".
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

type report struct {
	out     io.Writer
	running map[string]map[string][]string // output by package and test; "" is the package's own
	passed  int
	failed  []string          // each with its last messages
	skipped map[string]string // reason by "package.TestName"

	short    bool // the events come from a run with -short
	deferred int  // the skips of such runs
}

func newReport(out io.Writer) *report {
	return &report{out: out, running: map[string]map[string][]string{}, skipped: map[string]string{}}
}

// read consumes events and prints results as they arrive. A line that is not an event counts as a
// failure: it is an error of the go command itself.
func (r *report) read(in io.Reader) error {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		var e event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			fmt.Fprintln(r.out, lines.Text())
			r.failed = append(r.failed, lines.Text())
			continue
		}
		r.add(e)
	}
	for _, pkg := range slices.Sorted(maps.Keys(r.running)) {
		r.endPackage(pkg, event{Action: "fail"}) // the run was cut off
	}
	return lines.Err()
}

func (r *report) add(e event) {
	if e.Package == "" { // the compiler's output; the package's own "fail" event follows
		fmt.Fprint(r.out, e.Output)
		return
	}
	pkg := strings.TrimPrefix(e.Package, module)
	if r.running[pkg] == nil {
		r.running[pkg] = map[string][]string{}
	}
	tests := r.running[pkg]
	switch {
	case e.Action == "output" && !strings.HasPrefix(e.Output, "=== "):
		tests[e.Test] = append(tests[e.Test], e.Output)
	case e.Action != "pass" && e.Action != "fail" && e.Action != "skip":
	case e.Test == "":
		r.endPackage(pkg, e)
	default:
		r.endTest(pkg+"."+e.Test, e.Action, tests[e.Test])
		delete(tests, e.Test)
	}
}

func (r *report) endTest(name, action string, output []string) {
	switch action {
	case "pass":
		r.passed++
	case "skip":
		if r.short {
			r.deferred++
		} else {
			r.skipped[name] = strings.Join(lastMessages(output, 1), "")
		}
	case "fail":
		r.failed = append(r.failed, strings.Join(append([]string{name}, lastMessages(output, 8)...), "\n     "))
		fmt.Fprint(r.out, strings.Join(output, ""))
	}
}

func (r *report) endPackage(pkg string, e event) {
	switch e.Action {
	case "pass":
		took := fmt.Sprintf("%.1fs", e.Elapsed)
		if slices.ContainsFunc(r.running[pkg][""], func(line string) bool { return strings.Contains(line, "\t(cached)") }) {
			took = "(cached)"
		}
		fmt.Fprintf(r.out, "ok   %s %s\n", pkg, took)
	case "fail":
		// A panic or a timeout is reported as the output of a test that never ends.
		for _, test := range slices.Sorted(maps.Keys(r.running[pkg])) {
			fmt.Fprint(r.out, strings.Join(r.running[pkg][test], ""))
		}
		r.failed = append(r.failed, pkg)
	}
	delete(r.running, pkg)
}

var logPrefix = regexp.MustCompile(`^\s+\w+\.go:\d+: `)

// lastMessages returns the first lines of the last n messages that a test logged.
func lastMessages(output []string, n int) []string {
	var messages []string
	for _, line := range output {
		if prefix := logPrefix.FindString(line); prefix != "" {
			messages = append(messages, strings.TrimSpace(line[len(prefix):]))
		}
	}
	return messages[max(0, len(messages)-n):]
}

// listSkips prints every skipped test, and returns how many are not allowed.
func (r *report) listSkips(out io.Writer, allowed allowList) (unexpected int) {
	for _, test := range slices.Sorted(maps.Keys(r.skipped)) {
		label := "skip"
		if !allowed.allows(test, r.skipped[test]) {
			label = "UNEXPECTED SKIP"
			unexpected++
		}
		fmt.Fprintf(out, "%s %s: %s\n", label, test, r.skipped[test])
	}
	if r.deferred > 0 {
		fmt.Fprintf(out, "skip %d tests that need root, other programs or a long wait: make test-system runs them\n", r.deferred)
	}
	return unexpected
}

func (r *report) summarize(out io.Writer) error {
	for _, name := range r.failed {
		fmt.Fprintln(out, "FAIL", name)
	}
	fmt.Fprintf(out, "tests: %d passed, %d failed, %d skipped\n", r.passed, len(r.failed), len(r.skipped)+r.deferred)
	switch {
	case len(r.failed) > 0:
		return errors.New("tests failed")
	case r.passed == 0:
		return errors.New("no test ran")
	}
	return nil
}
