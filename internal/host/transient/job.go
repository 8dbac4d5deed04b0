package transient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/subprocess"
)

// Job is a program that runs with a service's user, variables and arguments, all of which that
// user may have chosen. No program of root's sees them: the unit runs a second copy of this
// program, which reads the job from memory and starts it as its user.
type Job struct {
	Args []string
	// Env is added to the unit's environment.
	Env []string
	// Dir is the working directory. The job runs in / if its user cannot enter that.
	Dir string
	// User is nil for root.
	User *subprocess.User
	// MaxFiles is the limit of open files, or 0 for the unit's.
	MaxFiles uint64
	Limit    time.Duration
}

// Result is how a job ended.
type Result struct {
	// Status is its exit status, or NotFinished.
	Status int
	// Output has both streams, and ends with the cause of NotFinished.
	Output   string
	TimedOut bool
}

// NotFinished is the status of a job that could not start, or was killed.
const NotFinished = -1

const (
	jobCommand = "serve-afloat-job"
	// maxOutput is how much is kept of each end of a job's output, in bytes.
	maxOutput = 256 << 10
	// unitTime is the time that a job's unit may take to start and to end.
	unitTime = time.Minute
)

// Run runs the job through a boot.Runner. An error means that the runner has failed, not the job.
func (j Job) Run(ctx context.Context, run func(context.Context, string, ...string) (string, error)) (Result, error) {
	ctx, cancel := context.WithTimeout(ctx, j.Limit+unitTime)
	defer cancel()
	spec, _ := json.Marshal(j) // strings and numbers always encode
	file, err := inMemory(string(spec))
	if err != nil {
		return Result{}, fmt.Errorf("store a job: %w", err)
	}
	defer file.Close()
	out, err := run(ctx, subprocess.Self(), jobCommand, pathOf(file))
	// The unit also fails if the job has left a process that ignores SIGTERM. The result still holds then.
	var r Result
	if invalid := json.Unmarshal([]byte(out), &r); invalid != nil {
		return Result{}, cmp.Or(err, fmt.Errorf("read a job's result: %w", invalid))
	}
	return r, nil
}

// init lets every program that can call Run, including a test, serve as the second copy.
func init() {
	if len(os.Args) != 3 || os.Args[1] != jobCommand {
		return
	}
	if err := serveJob(os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "run a job:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func serveJob(path string) error {
	spec, err := safefile.ReadFile(path)
	if err != nil {
		return err
	}
	var j Job
	if err := json.Unmarshal(spec, &j); err != nil {
		return err
	}
	if len(j.Args) == 0 {
		return errors.New("it has no program")
	}
	return json.NewEncoder(os.Stdout).Encode(j.execute())
}

func (j Job) execute() Result {
	ctx, cancel := context.WithTimeout(context.Background(), j.Limit)
	defer cancel()
	var files syscall.Rlimit
	if j.MaxFiles > 0 && syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) == nil {
		_ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: j.MaxFiles, Max: max(j.MaxFiles, files.Max)}) // a container may forbid it
	}
	if j.User != nil { // as for the service itself, a container may lack some
		j.User.Capabilities = slices.DeleteFunc(j.User.Capabilities, func(c uintptr) bool {
			bounded, _ := unix.PrctlRetInt(unix.PR_CAPBSET_READ, c, 0, 0, 0) // an old kernel does not know it
			return bounded != 1
		})
	}
	cmd := subprocess.Command{Args: j.Args, Env: append(os.Environ(), j.Env...), Dir: cmp.Or(j.Dir, "/"), User: j.User,
		Combined: true, Mode: subprocess.Contained, Grace: time.Second}
	out, err := cmd.Run(ctx)
	if _, failed := errors.AsType[subprocess.StartError](err); failed && cmd.Dir != "/" {
		cmd.Dir = "/"
		out, err = cmd.Run(ctx)
	}
	r := Result{Output: out.Stdout, TimedOut: errors.Is(err, context.DeadlineExceeded)}
	if len(r.Output) > 2*maxOutput {
		r.Output = r.Output[:maxOutput] + "\n" + r.Output[len(r.Output)-maxOutput:]
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		r.Status = exit.ExitCode()
	} else if err != nil {
		r.Status, r.Output = NotFinished, r.Output+"\n"+err.Error()
	}
	return r
}
