package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// result is one attempt at a step.
type result struct {
	step         step
	elapsed, cpu time.Duration
	output       string
	err          error
}

// passed reports whether the step has passed on this source, and its outputs are unchanged since.
func (r *runner) passed(s step) bool {
	then, err := os.ReadFile(r.path(s, ".passed"))
	if err != nil {
		return false
	}
	now, err := digest(s.Outputs)
	return err == nil && now == string(then)
}

func (r *runner) markPassed(s step) error {
	sum, err := digest(s.Outputs)
	if err != nil {
		return err
	}
	return os.WriteFile(r.path(s, ".passed"), []byte(sum), 0o644)
}

// record prints and stores a result. It returns the reason if the step does not count as passed.
func (r *runner) record(res result) error {
	err := res.err
	if err == nil {
		err = r.markPassed(res.step)
	}
	times := fmt.Sprintf("%-18s %5.0fs elapsed %5.0fs CPU", res.step.Name, res.elapsed.Seconds(), res.cpu.Seconds())
	line, details := "ok   "+times, skipLine.FindAllString(res.output, -1)
	if err != nil {
		line, details = fmt.Sprintf("FAIL %s: %v", times, err), excerpt(res.output)
	}
	fmt.Println(strings.Join(append([]string{line}, details...), "\n     "))
	// The file keeps every attempt, so a step that passed only when it was repeated shows there.
	return errors.Join(err, appendLine(filepath.Join(r.dir, "times.txt"), line))
}

var testMessage = regexp.MustCompile(`^\s*(\w+\.go:\d+: |--- FAIL|panic: )`)

// excerpt returns the end of a failed step's output. After a failed test, it keeps only the first
// line of each message, because labs end their output with the consoles of all hosts.
func excerpt(output string) []string {
	lines := strings.Split(strings.TrimSpace(output), "\n")
	if strings.Contains(output, "--- FAIL") {
		lines = slices.DeleteFunc(lines, func(line string) bool { return !testMessage.MatchString(line) })
	}
	return lines[max(0, len(lines)-20):]
}

func appendLine(path, line string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, line)
	return errors.Join(err, file.Close())
}
