package configtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/servicelog"
	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/transient"
	"github.com/afloat-project/afloat/internal/model/software"
)

// check is one command that tests a unit's configuration.
type check struct {
	software.Check
	unit string
	// user is nil for root.
	user     *subprocess.User
	dir      string
	maxFiles uint64 // nginx may need as many open files as the service has
	// hook is set for an administrator's test.
	hook bool
	// private is set if its variables may be secret. partial is set if it lacks the rights to get to its end.
	private, partial bool
}

const (
	timeLimit = time.Minute
	// Limits of a Failure's detail, in bytes.
	maxCommand, maxComplaint = 150, 350
)

// run returns the check's result. The error is for a check that could not be run.
func (c check) run(ctx context.Context, run boot.Runner) (Result, error) {
	job := transient.Job{Args: c.Argv, Env: c.Env, Dir: c.dir, User: c.user, MaxFiles: c.maxFiles, Limit: timeLimit}
	if c.hook { // the shell also runs a script that has no #! line
		job.Args = append([]string{"/bin/sh", "-c", `exec "$0"`}, c.Argv...)
	}
	result, err := job.Run(ctx, run)
	if err != nil {
		return Result{}, servicelog.QuoteError(ctx, c.unit, err)
	}
	// A service's user can stall a built-in test. That must not stop the host's updates.
	if result.TimedOut && c.hook {
		return Result{}, errors.New("the test did not end within a minute")
	}
	complaint := c.Complaint(result.Status, result.Output)
	if complaint == "" || !c.confirmed(ctx, run, job, result.Output) {
		gotAsFarAsItCan := c.partial && result.Status != transient.NotFinished
		return Result{Passed: result.Status == 0 || gotAsFarAsItCan}, nil
	}
	return Result{Failure: oneLine(cmp.Or(c.Label, strings.Join(c.Argv, " ")), maxCommand) + ": " + servicelog.Quote(ctx, c.unit, oneLine(complaint, maxComplaint))}, nil
}

// confirmed reports whether a failure with some output counts.
func (c check) confirmed(ctx context.Context, run boot.Runner, job transient.Job, output string) bool {
	if c.Confirm == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, timeLimit)
	defer cancel()
	return slices.ContainsFunc(c.Confirm(output), func(argv []string) bool {
		job.Args = argv
		result, err := job.Run(ctx, run)
		return err == nil && result.Status == 0
	})
}

func oneLine(text string, limit int) string {
	words := strings.FieldsFunc(text, func(c rune) bool { return c == ' ' || !unicode.IsPrint(c) })
	text = strings.Join(words, " ")
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}

func linesOf(output string) []string {
	return strings.FieldsFunc(output, func(c rune) bool { return c == '\n' || c == '\r' })
}

// hookComplaint returns the last lines of a failed hook.
func hookComplaint(status int, output string) string {
	if status == 0 {
		return ""
	}
	lines := linesOf(output)
	return cmp.Or(strings.TrimSpace(strings.Join(lines[max(0, len(lines)-2):], "; ")), fmt.Sprintf("exit status %d", status))
}

var (
	// inconclusive matches the errors that concern the way the test was started, and not the configuration.
	inconclusive = lazy.Regexp(`(?im)^(usage ?:|Missing privilege separation directory)`)
	// stamp matches the time and the process ID at the start of a log line, which differ in each run.
	stamp = lazy.Regexp(`(?m)^\[?\d[\w/-]+ \d\d:\d\d:[\d.]+\]? (\w+ \[\d+\] )?| \d+#\d+:| \(\d+\) :`)
	// harmless matches the warnings and notices that would hide the error.
	harmless = lazy.Regexp(`(?i)\[(\w+:)?warn(ing)?\]|\[notice\]| (warning|notice):|^AH00558|deprecated|^Action '|^The Apache error log|: loaded serial |could not open error log file`)
)

// programComplaint returns the first errors of a failed built-in test. A program that is missing or was
// killed has not judged the configuration, and a script reports both with a status above 125. sshd uses 255.
func programComplaint(status int, output string) string {
	noVerdict := status == transient.NotFinished || status > 125 && status != 255
	if status == 0 || noVerdict || inconclusive().MatchString(output) {
		return ""
	}
	lines := slices.DeleteFunc(linesOf(stamp().ReplaceAllString(output, "")), harmless().MatchString)
	if slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, "Read-only file system") }) {
		return "" // the test may not write, but the service may
	}
	if len(lines) == 0 {
		return hookComplaint(status, output)
	}
	return strings.Join(lines[:min(len(lines), 2)], "; ")
}

// within returns a program's own judgement, but only of the failures that the general one counts too.
func within(general, own func(int, string) string) func(int, string) string {
	return func(status int, output string) string {
		complaint := own(status, output)
		if complaint != "" && status != 0 && general(status, complaint) == "" {
			return ""
		}
		return complaint
	}
}

// denied matches the errors of a program that lacks the rights with which the service starts. HAProxy often omits the cause.
var denied = lazy.Regexp(`(?i)permission denied|not permitted|cannot open the file|failed to open|unable to (load|stat|open)|couldn't open|not exist or (is )?not readable`)

// unprivilegedComplaint is programComplaint for a test that has fewer rights than the service has at its start.
func unprivilegedComplaint(status int, output string) string {
	if denied().MatchString(output) {
		return ""
	}
	return programComplaint(status, output)
}
