package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// testSet lists Go tests, as TestName or TestName/subtest, by the directory of their package.
type testSet map[string][]string

const compileStep = "compile"

var (
	testFunction = regexp.MustCompile(`(?m)^func (Test\w+)\(\w+ \*testing\.T\)`)
	skipLine     = regexp.MustCompile(`--- SKIP: \S+`)
)

// captures returns the first group of each match in the files that a glob pattern names.
func captures(glob string, pattern *regexp.Regexp) (found []string, err error) {
	files, err := filepath.Glob(glob)
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for _, m := range pattern.FindAllSubmatch(text, -1) {
			found = append(found, string(m[1]))
		}
	}
	return found, nil
}

func (set testSet) dirs() []string { return slices.Sorted(maps.Keys(set)) }

// resolve checks that each test exists, and replaces "all" by the tests of its package.
func (set testSet) resolve() error {
	for _, dir := range set.dirs() {
		existing, err := captures(dir+"/*_test.go", testFunction)
		if err != nil {
			return err
		}
		if slices.Equal(set[dir], []string{"all"}) {
			set[dir] = existing
		}
		if len(set[dir]) == 0 {
			return fmt.Errorf("no tests in %s", dir)
		}
		for _, name := range set[dir] {
			if function, _, _ := strings.Cut(name, "/"); !slices.Contains(existing, function) {
				return fmt.Errorf("%s has no test %s", dir, function)
			}
		}
	}
	return nil
}

// testBinary returns a shell word for the path of a package's compiled tests.
func testBinary(dir string) string { return `"$PWD/out/tests/` + dir + `.test"` }

// compileScript compiles each package's tests once, so that no step competes with the compiler for them.
func compileScript(steps []step) (script string) {
	all := testSet{}
	for _, s := range steps {
		if s.Run == "" {
			maps.Copy(all, s.Tests)
		}
	}
	for _, dir := range all.dirs() {
		script += fmt.Sprintf("GOGC=400 go -C %s test -vet=off -c -o %s\n", dir, testBinary(dir))
	}
	return script
}

// script returns the step's shell commands.
func (s step) script() (script string) {
	if s.Env != "" {
		script += "export " + s.Env + "\n"
	}
	if s.Run != "" {
		return script + s.Run
	}
	script += "status=0\n"
	for _, dir := range s.Tests.dirs() {
		var patterns []string
		for _, name := range s.Tests[dir] {
			patterns = append(patterns, "^"+strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^")+"$")
		}
		// A test's own timeout comes first, because it prints the stacks.
		script += fmt.Sprintf("env -C %s %s -test.v -test.timeout %s -test.parallel ${PARALLEL:-3} -test.run '%s' || status=1\n",
			dir, testBinary(dir), s.limit()/10*9, strings.Join(patterns, "|"))
	}
	return script + "exit $status"
}

// verify checks the output of a step that exited with status 0, which go test also does after a skip or without a match.
func (s step) verify(output string) error {
	if skip := skipLine.FindString(output); skip != "" && !s.maySkip {
		return fmt.Errorf("skipped %s", strings.TrimPrefix(skip, "--- SKIP: "))
	}
	wanted := map[string]int{} // two packages may have tests of the same name
	for _, dir := range s.Tests.dirs() {
		for _, name := range s.Tests[dir] {
			wanted[name]++
			if strings.Count(output, "--- PASS: "+name+" (") < wanted[name] {
				return fmt.Errorf("no pass of %s in %s", name, dir)
			}
		}
	}
	if !strings.Contains(output, s.Prints) {
		return fmt.Errorf("the output lacks %q", s.Prints)
	}
	return nil
}
