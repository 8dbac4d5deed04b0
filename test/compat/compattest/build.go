package compattest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// ErrNoCommit means that the repository's history lacks a release.
var ErrNoCommit = errors.New("the commit is not in this repository's history")

// Agent returns the path of a release's afloat-agent. Its version ends with the release.
func Agent(release string) (string, error) {
	const version = "github.com/afloat-project/afloat/internal/base/version.metadata"
	flags := fmt.Sprintf("-s -w -X afloat/internal/agent.Version=%[1]s -X %[2]s=%[1]s", release, version) // the variable has moved
	return build(release, "afloat-agent", "build", "-trimpath", "-ldflags", flags, "./cmd/afloat-agent")
}

// TestPrograms returns the path of the test binary of a release's CLI. Under the name afloat it is
// the CLI and the server, and under the names of its agents it runs on a fake host.
func TestPrograms(release string) (string, error) {
	return build(release, "programs.test", "test", "-c", "./internal/cli")
}

// build runs a go command in a release's tree, once for each machine, and returns the path of its output.
func build(release, name, verb string, args ...string) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "afloat", "earlier", release)
	program := filepath.Join(dir, name)
	if _, err := os.Stat(program); err == nil {
		return program, nil
	}
	top, err := exec.Command("git", "rev-parse", "--show-toplevel", release+"^{commit}").Output()
	if err != nil {
		return "", fmt.Errorf("build %s: %w: %w", release, ErrNoCommit, err)
	}
	root, _, _ := strings.Cut(string(top), "\n")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	src, err := os.MkdirTemp(dir, "src")
	if err != nil {
		return "", err
	}
	// The fake host of 5654a0f has a boot loader, but does not hand it to the agent. Only test code is changed.
	const script = `git -C "$1" archive "$2" | tar x
[ "$2" != 5654a0f ] || sed -i 's/o.Checks = Checks{k}/o.Checks, o.Boots = Checks{k}, Boots{k}/' internal/agent/agenttest/process.go
CGO_ENABLED=0 go "$4" -buildvcs=false -o built "${@:5}"; mv built "$3"`
	cmd := exec.Command("bash", append([]string{"-euo", "pipefail", "-c", script, "bash", root, release, program, verb}, args...)...)
	cmd.Dir = src
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", errors.Join(fmt.Errorf("build %s: %w\n%s", release, err, out), os.RemoveAll(src))
	}
	return program, os.RemoveAll(src)
}
