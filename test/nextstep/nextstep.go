// Package nextstep finds the commands that "afloat status" and "afloat host explain" offer, and judges what they do.
package nextstep

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
)

// Step is a command with the item that offers it.
type Step struct {
	Command string
	// Hosts is empty if the item is about a rollout, a policy or the server.
	Hosts api.HostSample
}

// OfStatus returns the steps of an overview.
func OfStatus(n api.Overview) (steps []Step) {
	for _, a := range n.Needs {
		if a.Hosts.Count == 0 && a.Step == api.StepRelease {
			a.Hosts = api.HostSample{Count: 1, Names: []string{a.Host}}
		}
		for _, command := range append([]string{a.Do}, a.Or...) {
			steps = append(steps, Step{command, a.Hosts})
		}
	}
	for _, fix := range n.Uncovered {
		steps = append(steps, Step{fix.Do, fix.Hosts})
	}
	return steps
}

var explained = regexp.MustCompile(`(?m)next: (afloat .*)$|[Rr]un "(afloat [^"]+)"`)

// OfExplanation returns the steps in the text of "afloat host explain".
func OfExplanation(host, text string) (steps []Step) {
	for _, match := range explained.FindAllStringSubmatch(text, -1) {
		steps = append(steps, Step{match[1] + match[2], api.HostSample{Count: 1, Names: []string{host}}})
	}
	return steps
}

// Distinct removes the repeated steps.
func Distinct(steps []Step) []Step {
	seen := map[string]bool{}
	return slices.DeleteFunc(steps, func(s Step) bool {
		key := s.Command
		if s.Plans() {
			key = fmt.Sprint(s)
		}
		repeated := seen[key]
		seen[key] = true
		return repeated
	})
}

var (
	reads   = regexp.MustCompile(`^afloat (status|audit|updates --|\w+ (list|status|evidence|explain|history|show|debt|unknown|keys|doctor|accepted)\b)`)
	outside = regexp.MustCompile(`^(journalctl|afloat updates import|afloat cve update)`)
	plans   = regexp.MustCompile(`^afloat (fix|undo|host (update|reboot)) `)
)

// Reads reports whether the step changes nothing.
func (s Step) Reads() bool { return reads.MatchString(s.Command) || outside.MatchString(s.Command) }

// Plans reports whether the step prints which hosts it changes.
func (s Step) Plans() bool { return plans.MatchString(s.Command) }

// Line returns the step as a test can run it. It does not wait for hosts. A command that would read
// the internet or the machine's journal only has its arguments checked.
func (s Step) Line() string {
	switch {
	case outside.MatchString(s.Command):
		return s.Command + " --help"
	case s.Plans():
		return s.Command + " --yes --no-wait -o json"
	}
	return strings.Replace(s.Command, " --wait", "", 1)
}

// Judge returns an error if the step was refused, or has planned changes beyond its item. stdout is the output of Line.
func (s Step) Judge(exit int, stdout string) error {
	reportsTrouble := exit == 3 || exit == 2 && s.Reads()
	if exit != 0 && !reportsTrouble {
		return fmt.Errorf("%q was refused with exit code %d", s.Command, exit)
	}
	if !s.Plans() || s.Hosts.Count == 0 {
		return nil
	}
	var plan struct {
		Steps []struct {
			Hosts api.HostSample `json:"hosts"`
		} `json:"steps"`
	}
	if err := json.Unmarshal([]byte(stdout), &plan); err != nil {
		return fmt.Errorf("%q: %w", s.Command, err)
	}
	var touched api.HostSample
	for _, step := range plan.Steps {
		touched.Count, touched.Names = touched.Count+step.Hosts.Count, append(touched.Names, step.Hosts.Names...)
	}
	return s.Covers(touched)
}

// Covers returns an error if some hosts are not all among those of the step's item.
func (s Step) Covers(touched api.HostSample) error {
	allNamed := len(s.Hosts.Names) == s.Hosts.Count
	other := slices.ContainsFunc(touched.Names, func(name string) bool { return !slices.Contains(s.Hosts.Names, name) })
	if s.Hosts.Count > 0 && (touched.Count > s.Hosts.Count || allNamed && other) {
		return fmt.Errorf("%q touches %v, but its item has %v", s.Command, touched, s.Hosts)
	}
	return nil
}
