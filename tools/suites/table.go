package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/goccy/go-yaml"
)

// table is a list of steps. test/release-check.yaml describes its keys and those of a step.
type table struct {
	Prelude string
	Setup   []step
	Steps   []step
}

type step struct {
	Name    string
	Minutes int
	Limit   time.Duration
	Alone   bool
	CPU     uint // percent of one core; 0 means 100
	Lock    string
	Needs   []string
	Env     string
	Tests   testSet
	Run     string
	Prints  string
	Covers  []string
	Outputs []string

	maySkip bool // suites have cases that do not apply everywhere
}

// limit leaves room for a busy machine, and for the images that a first run builds.
func (s step) limit() time.Duration {
	return cmp.Or(s.Limit, time.Duration(3*s.Minutes+15)*time.Minute)
}

func readTable(file string) (table, error) {
	var t table
	text, err := os.ReadFile(file)
	if err != nil {
		return t, err
	}
	err = yaml.UnmarshalWithOptions(text, &t, yaml.Strict())
	if err == nil {
		err = t.resolve()
	}
	if err != nil {
		return t, fmt.Errorf("%s: %w", file, err)
	}
	return t, nil
}

var stepName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]*$`)

// resolve validates the table, and looks up its tests in the source.
func (t table) resolve() error {
	if len(t.Steps) == 0 {
		return errors.New("the table has no steps")
	}
	seen := map[string]bool{compileStep: true}
	for _, name := range names(slices.Concat(t.Setup, t.Steps)) {
		if seen[name] || !stepName.MatchString(name) {
			return fmt.Errorf("step %q: want a unique name of lowercase letters, digits and hyphens", name)
		}
		seen[name] = true
	}
	for _, s := range t.Steps {
		if len(s.Tests) == 0 && s.Prints == "" {
			return fmt.Errorf("step %s: want tests or prints, as proof that it ran", s.Name)
		}
		_, err := choose(t.Setup, s.Needs)
		if err := errors.Join(err, s.Tests.resolve()); err != nil {
			return fmt.Errorf("step %s: %w", s.Name, err)
		}
	}
	return nil
}

// setupFor returns the set-up steps that these steps need, in the table's order.
func (t table) setupFor(steps []step) (setup []step) {
	for _, candidate := range t.Setup {
		if slices.ContainsFunc(steps, func(s step) bool { return slices.Contains(s.Needs, candidate.Name) }) {
			setup = append(setup, candidate)
		}
	}
	if script := compileScript(steps); script != "" {
		setup = append(setup, step{Name: compileStep, Minutes: 10, Run: script})
	}
	return setup
}

// choose returns the named steps, or all of them if none is named.
func choose(steps []step, selected []string) ([]step, error) {
	if len(selected) == 0 {
		return steps, nil
	}
	known := names(steps)
	var chosen []step
	for n, name := range selected {
		i := slices.Index(known, name)
		if i < 0 {
			return nil, fmt.Errorf("unknown name %q; the names are: %s", name, strings.Join(known, " "))
		}
		if !slices.Contains(selected[:n], name) {
			chosen = append(chosen, steps[i])
		}
	}
	return chosen, nil
}

func names(steps []step) (all []string) {
	for _, s := range steps {
		all = append(all, s.Name)
	}
	return all
}
