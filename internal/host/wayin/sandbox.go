package wayin

import (
	"context"
	_ "embed"
	"fmt"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/model/signals"
)

//go:embed sandbox.sh
var sandboxScript string

// stepKind is a test of sandbox.sh.
type stepKind string

const (
	accountStage stepKind = "account"   // PAM's account stage accepts a user
	sudoStarts   stepKind = "sudo-root" // sudo lists root's rules, whether it has any or not
	sudoAllows   stepKind = "sudo"      // sudo's rules let a user run a command as root
	moduleLoads  stepKind = "load"
)

// step is one test of an account or a module's file.
type step struct {
	Kind    stepKind `json:"kind"`
	Subject string   `json:"subject"`
}

// stepResult is how a step has ended.
type stepResult struct {
	step
	status int
	output string
	// libraries are the files that the loader has found for a module.
	libraries []string
}

// runSteps runs some steps for a PAM service, without a network and where no write lasts. There is no result
// for the steps after one that hangs.
func (c Checker) runSteps(ctx context.Context, service string, steps []step) (results []stepResult, err error) {
	args := []string{"--mount", "--net", "/bin/sh", "-c", sandboxScript, "afloat", service}
	for _, s := range steps {
		args = append(args, string(s.Kind), s.Subject)
	}
	text, err := c.ReadOnly(ctx, "unshare", args...)
	if err != nil {
		return nil, fmt.Errorf("run the tests of PAM: %w", err)
	}
	var output strings.Builder
	var libraries []string
	for line := range strings.Lines(text) {
		number, ends := strings.CutPrefix(line, "afloat-step ")
		status, err := strconv.Atoi(strings.TrimSpace(number))
		if !ends || err != nil || len(results) == len(steps) {
			if !isFoundLibrary(line) {
				output.WriteString(line)
			} else if words := strings.Fields(line); strings.HasPrefix(words[len(words)-2], "/") {
				libraries = append(libraries, words[len(words)-2])
			}
			continue
		}
		results = append(results, stepResult{steps[len(results)], status, output.String(), libraries})
		output.Reset()
		libraries = nil
	}
	return results, nil
}

// isFoundLibrary reports whether a line is the loader's "\tlibc.so.6 => /lib/libc.so.6 (0x7f...)". They are most of the output.
func isFoundLibrary(line string) bool {
	return strings.HasPrefix(line, "\t") && strings.Contains(strings.TrimSpace(line), " (0x") && strings.HasSuffix(line, ")\n")
}

func (r stepResult) state() signals.State {
	const timedOut, timeoutFailed, killed, terminated = 124, 125, 128 + 9, 128 + 15
	passed := r.status == 0
	switch r.Kind {
	case accountStage: // su's message, and PAM's for pam_deny
		passed = passed || strings.Contains(r.output, "cannot open session") || strings.Contains(r.output, "entry for the specified session")
	case moduleLoads:
		passed = passed && !loaderError().MatchString(r.output)
	}
	switch {
	case passed:
		return signals.Works
	case r.status == timedOut:
		return signals.NotReady
	case r.status == timeoutFailed, r.status == killed, r.status == terminated: // the host lacks memory or processes, or shuts down
		return signals.Unknown
	}
	return signals.Fails
}
