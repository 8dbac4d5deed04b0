package repository

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// outputOf returns the output of a command that runs at the top of the repository.
func outputOf(t *testing.T, script string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "bash", "-ec", script)
	cmd.Dir = ".."
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, &stderr)
	}
	return string(out)
}

// tierLists has the results of commandsOf. Its tests do not run in parallel.
var tierLists = map[string]string{}

// commandsOf returns the go test commands of a tier. Listing them takes about a second.
func commandsOf(t *testing.T, tier string) string {
	t.Helper()
	if tierLists[tier] == "" {
		tierLists[tier] = outputOf(t, "scripts/test "+tier+" --list")
	}
	return tierLists[tier]
}

// fullRuns returns the directories whose tests these go test commands all run: without -short or
// -run, and with another command that runs what -skip leaves out.
func fullRuns(commands string) map[string]bool {
	full := map[string]bool{}
	for line := range strings.Lines(commands) {
		args := strings.Fields(line)
		if slices.Contains(args, "-short") || slices.Contains(args, "-run") {
			continue
		}
		if i := slices.Index(args, "-skip"); i >= 0 && !strings.Contains(commands, " -run "+args[i+1]+" ") {
			continue
		}
		for _, arg := range args {
			if strings.HasPrefix(arg, "./") || strings.HasPrefix(arg, "cmd/") {
				full[path.Clean(arg)] = true
			}
		}
	}
	return full
}

// TestNoTestFallsBetweenTiers checks that each package with tests has a full run. In that run,
// tools/testreport refuses every skip that test/allowed-skips.txt does not explain.
func TestNoTestFallsBetweenTiers(t *testing.T) {
	if got := fullRuns("go -short ./a\ngo -run A ./b\ngo -skip B ./c\ngo -skip A ./d\ngo -race ./e\n"); got["a"] || got["b"] || got["c"] || !got["d"] || !got["e"] {
		t.Fatalf("the control has these full runs: %v", got)
	}
	full := fullRuns(commandsOf(t, "test") + commandsOf(t, "system"))
	suites := string(read(t, "../test/suites.mk"))
	buildTag := regexp.MustCompile(`(?m)^//go:build (\w+)$`)
	for _, file := range strings.Fields(outputOf(t, "find api cmd internal test tools -name testdata -prune -o -name '*_test.go' -print")) {
		dir := path.Dir(file)
		// go test passes over a file with a build tag, and over a module of its own.
		suite := regexp.QuoteMeta("(call run," + dir + ",")
		if tag := buildTag.FindSubmatch(read(t, "../"+file)); tag != nil && !slices.Contains([]string{"race", "linux", "unix"}, string(tag[1])) {
			suite += ".* -tags " + string(tag[1])
		} else if full[dir] {
			continue
		} else if !strings.HasPrefix(dir, "cmd/") {
			t.Errorf("neither make test nor make test-system runs all of %s", file)
			continue
		}
		if !regexp.MustCompile(suite).MatchString(suites) {
			t.Errorf("no entry of test/suites.mk runs %s", file)
		}
	}
}

// TestSuitesNameExistingTests is needed because go test passes when its pattern matches no test.
func TestSuitesNameExistingTests(t *testing.T) {
	table := string(read(t, "../test/suites.mk"))
	check := func(dir, pattern string) {
		function := regexp.MustCompile(`(?m)^func ` + pattern + `\(`)
		files, _ := filepath.Glob("../" + dir + "/*_test.go")
		if !slices.ContainsFunc(files, func(file string) bool { return function.Match(read(t, file)) }) {
			t.Errorf("test/suites.mk runs %s in %s, which has no such test", pattern, dir)
		}
	}
	matches := func(pattern string) [][]string {
		found := regexp.MustCompile(pattern).FindAllStringSubmatch(table, -1)
		if len(found) == 0 {
			t.Fatalf("nothing in test/suites.mk matches %s", pattern)
		}
		return found
	}
	for _, m := range matches(`call run,([a-z][\w/-]+),([^,$]+)(?:,|\$\$)`) {
		check(m[1], m[2])
	}
	for _, m := range matches(`call benchmark,([a-z][\w/-]+),(\w+)`) {
		check(m[1], "Benchmark"+m[2])
	}
	for _, m := range matches(`\$\(GO\) test (?:.*-run '(\w+)\$\$'|[^'\n]*?)((?: \./[\w/]+)+)\n`) {
		for _, dir := range strings.Fields(m[2]) {
			check(dir, `Test\w*`+m[1])
		}
	}
}

// TestCombinedTierRunsBoth checks that make test SYSTEM=1, which CI runs, leaves out only repeated work.
func TestCombinedTierRunsBoth(t *testing.T) {
	combined := fullRuns(commandsOf(t, "all"))
	for dir := range fullRuns(commandsOf(t, "test") + commandsOf(t, "system")) {
		if !combined[dir] {
			t.Errorf("scripts/test all has no full run of %s", dir)
		}
	}
}

// TestCoreScenariosExist is needed because go test passes when its pattern matches no test.
func TestCoreScenariosExist(t *testing.T) {
	names := strings.Fields(outputOf(t, "grep -v '^#' test/core-scenarios.txt"))
	for _, name := range names {
		if _, err := os.Stat("../tools/scenario/testdata/" + name + ".txt"); err != nil {
			t.Errorf("test/core-scenarios.txt names no script: %v", err)
		}
	}
}

func TestChangedFiles(t *testing.T) {
	got := outputOf(t, `script=$PWD/scripts/changed; cd `+t.TempDir()+`
		git init -q; mkdir scripts; cp "$script" scripts; printf 'out\nscripts\n.gitignore\n' >.gitignore
		list() { echo $(scripts/changed lint); }
		touch kept edited deleted; git add .
		list; scripts/changed lint --passed
		list
		echo x >edited; rm deleted; touch new
		list
		list; echo y >kept; scripts/changed lint --passed
		list`)
	const want = "deleted edited kept\n\ndeleted edited new\ndeleted edited new\nkept\n"
	if got != want {
		t.Errorf("the lists are %q, want %q", got, want)
	}
}

func TestPackagesWithGoroutinesAreRaced(t *testing.T) {
	var raced []string
	for line := range strings.Lines(commandsOf(t, "all")) {
		if strings.Contains(line, " -race ") {
			raced = append(raced, strings.Fields(line)...)
		}
	}
	const starters = `grep -rlE --include='*.go' --exclude='*_test.go' '^\s*go [[:alnum:]_.]+\(|\.Go\(' api cmd internal tools`
	for _, file := range strings.Fields(outputOf(t, starters)) {
		dir := path.Dir(file)
		if tests, _ := filepath.Glob("../" + dir + "/*_test.go"); len(tests) > 0 && !slices.Contains(raced, "./"+dir) {
			t.Errorf("%s starts goroutines, but no test of its package runs with the race detector", file)
		}
	}
}
