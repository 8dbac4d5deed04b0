// Package linktest finds the libraries and symbols that a program would lack at its next start.
//
// It asks the host's own dynamic loader, because only that knows the search path and the symbol versions. The loader
// maps the program and may run parts of it. So it runs as nobody, and only on a program that root controls.
package linktest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/transient"
)

// Inputs are the files and directories, apart from packages and the program, that decide what the loader finds.
func Inputs() []string {
	return []string{"/etc/ld.so.conf", "/etc/ld.so.conf.d", "/etc/ld.so.preload"}
}

// ErrNoResult means that the loader has not judged the program, for example because it is a script or is static.
var ErrNoResult = errors.New("the link test has no result")

const (
	nobody    = 65534
	timeLimit = 20 * time.Second
	// maxProblems bounds the result for a program that lacks a large library.
	maxProblems = 1000
)

// Unresolved returns what a program lacks, sorted: libraries, versions of libraries, and symbols. Many working
// programs lack symbols that they never call, so only a change of the result means anything.
// run starts a program outside the agent's sandbox.
func Unresolved(ctx context.Context, run boot.Runner, program string) ([]string, error) {
	if !filepath.IsAbs(program) {
		return nil, fmt.Errorf("%w: %q is no absolute path", ErrNoResult, program)
	}
	if err := safefile.Trusted(program); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoResult, err)
	}
	job := transient.Job{Args: []string{"ldd", "-r", program}, Env: []string{"LC_ALL=C"}, Limit: timeLimit}
	if os.Geteuid() == 0 {
		job.User = &subprocess.User{UID: nobody, GID: nobody}
	}
	result, err := job.Run(ctx, run)
	if err != nil {
		return nil, fmt.Errorf("run the link test of %s: %w", program, err)
	}
	problems := problemsIn(result.Output)
	if unjudged := result.Status != 0 && len(problems) == 0; unjudged || result.Status == transient.NotFinished {
		return nil, fmt.Errorf("%w: ldd ended with status %d for %s", ErrNoResult, result.Status, program)
	}
	return problems, nil
}

// problem matches the complaints of glibc's loader. It only warns of a missing weak version.
var problem = lazy.Regexp("^\\S+ => not found$|^(undefined symbol: |symbol \\S+,? version \\S+ not defined )|: version `[^']+' not found|: error while loading shared libraries: ")

func problemsIn(output string) (problems []string) {
	for line := range strings.Lines(output) {
		if line = strings.Join(strings.Fields(line), " "); problem().MatchString(line) {
			problems = append(problems, line)
		}
	}
	problems = slices.Compact(slices.Sorted(slices.Values(problems)))
	return problems[:min(len(problems), maxProblems)]
}
