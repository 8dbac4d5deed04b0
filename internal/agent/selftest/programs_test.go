package selftest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// notCalls are the sources whose options belong to no program of the table.
var notCalls = []string{
	"agent/selftest/", "agent/agenttest/", "host/drain/draintest/", "host/systemdtest/",
	"agent/agentcmd/", "host/exchange/host.go", "host/probe/battery.go", // the agent's own flags
	"host/boot/grubmenu.go", "host/boot/grubeval.go", "host/boot/bls.go", // they parse GRUB's menu
	"host/configtest/programs.go", // each service's own program, with the options of its unit
}

// ofSUSE are the programs and options for SUSE's live patches. The self-test needs apt or dnf.
var ofSUSE = strings.Fields("klp --non-interactive --xmlout --details --match-exact --pkg-cache-dir --no-recommends")

var (
	longOption = regexp.MustCompile(`^(--[a-z][a-z-]*)(=|$)`)
	runners    = []string{"Run", "Ask", "Here", "BySystemd", "PackageManager", "Outside", "apt", "run", "ask"}
	// programName excludes the commands that ask sends to HAProxy.
	programName = regexp.MustCompile(`^[a-z0-9/-]+$`)
)

func literal(n ast.Node) string {
	lit, ok := n.(*ast.BasicLit)
	if !ok || lit.Kind != token.STRING {
		return ""
	}
	text, _ := strconv.Unquote(lit.Value) // the parser has checked it
	return text
}

// calledProgram returns the program that a call of a boot.Runner names, or "".
func calledProgram(n ast.Node) string {
	call, ok := n.(*ast.CallExpr)
	if !ok || len(call.Args) < 2 || !programName.MatchString(literal(call.Args[1])) {
		return ""
	}
	function, _ := call.Fun.(*ast.Ident)
	if selector, ok := call.Fun.(*ast.SelectorExpr); ok {
		function = selector.Sel
	}
	if function == nil || !slices.Contains(runners, function.Name) {
		return ""
	}
	return filepath.Base(literal(call.Args[1]))
}

// agentSources returns the files that the agent is built from, by their path below internal/.
func agentSources(t *testing.T) map[string]*ast.File {
	files := map[string]*ast.File{}
	for _, group := range []string{"agent", "host"} {
		err := fs.WalkDir(os.DirFS("../.."), group, func(path string, _ fs.DirEntry, err error) error {
			exempt := slices.ContainsFunc(notCalls, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
			if err == nil && strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") && (!exempt || path == "agent/agentcmd/healthurl.go") {
				files[path], err = parser.ParseFile(token.NewFileSet(), "../../"+path, nil, parser.SkipObjectResolution)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return files
}

// TestProgramsMatchTheSource fails if the agent calls a program or uses a long option that the table
// lacks, or the reverse. An option that is not in the call itself may belong to any program.
func TestProgramsMatchTheSource(t *testing.T) {
	table := map[string][]string{"": ofSUSE}
	for _, p := range programs {
		words := append(wordsOf(p.listed+" "+strings.Join(p.parsed, " ")), p.name)
		table[p.name], table[""] = append(table[p.name], words...), append(table[""], words...)
	}
	inSource := map[string]bool{}
	for path, file := range agentSources(t) {
		expect := func(program string, below ast.Node) {
			for n := range ast.Preorder(below) {
				if m := longOption.FindStringSubmatch(literal(n)); m != nil && !slices.Contains(table[program], m[1]) {
					t.Errorf("%s uses %s %s: add it to the table in programs.go", path, program, m[1])
				}
			}
		}
		expect("", file)
		for n := range ast.Preorder(file) {
			for _, word := range wordsOf(strings.ReplaceAll(literal(n), `"`, " ")) {
				inSource[word] = true
			}
			switch name := calledProgram(n); {
			case name == "", name == "env", slices.Contains(ofSUSE, name): // env runs another program
			case table[name] == nil:
				t.Errorf("%s calls %s: add it to the table in programs.go", path, name)
			default:
				expect(name, n)
			}
		}
	}
	for _, word := range table[""] {
		if longOption.MatchString(word) && !inSource[word] {
			t.Errorf("the agent no longer uses %s: remove it from the table in programs.go", word)
		}
	}
}

func TestCheckNamesWhatAProgramLacks(t *testing.T) {
	dir := t.TempDir()
	const script = `#!/bin/sh
for arg; do case $arg in
--version) echo 'tool 239'; exit ;;
--help) echo 'usage: tool [--old=VALUE|--newer] list' >&2; exit 2 ;;
list | --old=*) ;;
*) echo "unknown option $arg" >&2; exit 1 ;;
esac; done
echo acted >"$0.acted"`
	if err := os.WriteFile(filepath.Join(dir, "tool"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	for _, c := range []struct {
		program        program
		status, detail string
	}{
		{program{name: "tool", parsed: []string{"list --old=1"}, listed: "--old list"}, wire.CheckOK, "tool 239"},
		{program{name: "tool", parsed: []string{"list --old=1 --json=short"}}, wire.CheckFailed, "lacks --json, which the agent uses (tool 239): tool list: unknown option --json=short"},
		{program{name: "tool", listed: "--old --new"}, wire.CheckFailed, "lacks --new, which the agent uses (installed)"},
		{program{name: "tool", listed: "show", advisory: true}, wire.CheckWarning, "lacks show, which the agent uses (installed)"},
		{program{name: "absent"}, wire.CheckFailed, "the program is not installed, or not in PATH"},
	} {
		if got := c.program.check(t.Context(), boot.Here); got.Status != c.status || got.Detail != c.detail {
			t.Errorf("%+v: got %+v, want %s: %s", c.program, got, c.status, c.detail)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "tool.acted")); err == nil {
		t.Error("the check made the program act")
	}
}
