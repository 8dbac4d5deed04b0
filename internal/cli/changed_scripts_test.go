package cli

import (
	"path"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

const (
	cliDir   = "internal/cli"
	agentDir = "internal/agent/agentcmd"
	// agentCalls matches the ways in which a script runs an agent.
	agentCalls = `(?m)\b(afloat|package|kernel)-agent\b|^host `
)

// packageDir returns the directory of the package that defines a command, from the top of the repository.
func packageDir(build func() *cobra.Command) string {
	function := runtime.FuncForPC(reflect.ValueOf(build).Pointer()).Name()
	return strings.TrimPrefix(strings.TrimSuffix(function, path.Ext(function)), "github.com/afloat-project/afloat/")
}

// callsOfPackages returns for each package of commands the patterns that match their calls in a script.
func callsOfPackages() map[string][]string {
	calls := map[string][]string{agentDir: {agentCalls}}
	for _, m := range mounts() {
		build, names := m.build, m.path
		if build == nil {
			build = m.buildOld
		}
		if m.old != "" {
			names += "|" + m.old
		}
		calls[packageDir(build)] = append(calls[packageDir(build)], `\bafloat (`+names+`)\b`)
	}
	delete(calls, cliDir) // it also has what all commands share
	return calls
}

// concerns reports whether a change to a file calls for a script, given by its path in this package and its text.
// A package below internal/cli that defines no commands concerns all scripts.
func concerns(changed, script, text string) bool {
	dir := path.Dir(changed)
	if strings.HasSuffix(changed, ".txtar") {
		return changed == path.Join(cliDir, script)
	}
	isUnitTest := dir != cliDir && strings.HasSuffix(changed, "_test.go")
	if isUnitTest || !strings.HasSuffix(changed, ".go") {
		return false
	}
	calls, hasCommands := callsOfPackages()[dir]
	if !hasCommands {
		return strings.HasPrefix(changed, cliDir+"/")
	}
	return regexp.MustCompile(strings.Join(calls, "|")).MatchString(text)
}

func TestScriptsOfChangedCommands(t *testing.T) {
	scripts := map[string]string{
		"agent": "exec afloat-agent status\n",
		"host":  "host web1\nexec afloat fix openssl\n",
		"new":   "exec afloat bundle inspect x\n",
		"old":   "exec afloat inspect x\n",
	}
	all := "agent host new old"
	for changed, want := range map[string]string{
		"internal/cli/buildcmd/build.go":         "new old",
		"internal/cli/fixcmd/fix.go":             "host",
		"internal/cli/fixcmd/fix_test.go":        "",
		"internal/cli/cmdutil/client.go":         all,
		"internal/cli/root.go":                   all,
		"internal/cli/script_test.go":            all,
		"internal/cli/testdata/script/old.txtar": "old",
		"internal/agent/agentcmd/root.go":        "agent host",
		"internal/engine/control/decide.go":      "",
	} {
		got := slices.DeleteFunc(strings.Fields(all), func(name string) bool {
			return !concerns(changed, "testdata/script/"+name+".txtar", scripts[name])
		})
		if strings.Join(got, " ") != want {
			t.Errorf("a change to %s selects %q, want %q", changed, got, want)
		}
	}
}
