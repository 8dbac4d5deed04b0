package buildcmd

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/builder/mend"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// KernelMark in a path stands for the kernel's release.
const KernelMark = "%k"

// kernelTarget is one kernel to build for.
type kernelTarget struct {
	kernel, out, on string
}

// targets gives each kernel its paths, and refuses two kernels that write one file.
func (f buildFlags) targets() ([]kernelTarget, error) {
	var list []kernelTarget
	owner := map[string]string{}
	for _, arg := range f.kernels {
		ref, err := kit.ParseRef(arg)
		if err != nil {
			return nil, cmdutil.WithHint(err, `run "afloat kernel list --archive" to see the available kernels, or "afloat kernel add" for a custom kernel`)
		}
		t := kernelTarget{kernel: arg, out: strings.ReplaceAll(f.out, KernelMark, ref.Release), on: strings.ReplaceAll(f.on, KernelMark, ref.Release)}
		if other, taken := owner[t.out]; taken {
			return nil, cmdutil.WithHint(fmt.Errorf("the bundles for %s and %s would both be written to %s", other, arg, t.out),
				"add %s to the -o path; it is replaced by the kernel release", KernelMark)
		}
		owner[t.out] = arg
		list = append(list, t)
	}
	return list, nil
}

// outcome is how the build for one kernel ended.
type outcome struct {
	kernelTarget
	file     []byte
	manifest bundle.Manifest
	took     time.Duration
	err      error
	next     []string // what an operator can do about the fixes that were not built
}

// runMany builds for several kernels side by side. One that fails does not stop the others.
func (j buildJob) runMany(cmd *cobra.Command, targets []kernelTarget) error {
	cores := j.flags.jobs
	if cores <= 0 {
		cores = runtime.GOMAXPROCS(0)
	}
	atOnce := min(cores, len(targets))
	j.flags.jobs = max(1, cores/atOnce)
	errOut := &lockedWriter{w: cmd.ErrOrStderr()}
	cmd.SetErr(errOut)
	outcomes := make([]outcome, len(targets))
	var group errgroup.Group
	group.SetLimit(atOnce)
	for i, t := range targets {
		group.Go(func() error {
			outcomes[i] = j.build(cmd, t, t.kernel+": ")
			return nil
		})
	}
	_ = group.Wait() // each error is in its outcome
	var next []string
	for i, o := range outcomes {
		outcomes[i].next = j.nextSteps(cmd.Context(), o)
		for _, step := range outcomes[i].next {
			next = append(next, o.kernel+": "+step)
		}
		if o.err != nil {
			cmdutil.Report(errOut, fmt.Errorf("%s: %w", o.kernel, o.err))
		}
	}
	if err := cmdutil.Write(cmd, buildResults(outcomes...), outcomeTable(outcomes)); err != nil {
		return err
	}
	if err := worst(outcomes); err != nil || output.Structured(cmd) {
		return WithNextSteps(err, next)
	}
	PrintNextSteps(cmd.OutOrStdout(), next)
	return nil
}

// buildResult is one entry in the document of build, which is a list for any number of kernels.
type buildResult struct {
	Kernel    string           `json:"kernel"`
	Result    string           `json:"result"`
	ExitCode  int              `json:"exit_code"`
	Seconds   float64          `json:"seconds"`
	Error     string           `json:"error,omitempty"`
	Code      reason.Code      `json:"code,omitempty"` // of the first refusal
	NextSteps []string         `json:"next_steps,omitempty"`
	File      string           `json:"file,omitempty"`
	Digest    bundle.Digest    `json:"digest,omitempty"`
	Bytes     int              `json:"bytes,omitempty"`
	Manifest  *bundle.Manifest `json:"manifest,omitempty"`
}

func buildResults(outcomes ...outcome) (results []buildResult) {
	for _, o := range outcomes {
		r := buildResult{Kernel: o.kernel, Seconds: o.took.Seconds(), NextSteps: o.next}
		if o.err != nil {
			r.ExitCode, r.Error = cmdutil.ExitCode(o.err), o.err.Error()
			r.Code = mend.RefusalCode(o.err)
		} else {
			r.File, r.Digest, r.Bytes, r.Manifest = o.out, bundle.DigestOf(o.file), len(o.file), &o.manifest
		}
		r.Result = resultWord(r.ExitCode)
		results = append(results, r)
	}
	return results
}

func outcomeTable(outcomes []outcome) cmdutil.Table {
	t := cmdutil.Table{Head: []string{"KERNEL", "RESULT", "FUNCTIONS", "TIME", "BUNDLE", "DIGEST", "NOTE"}}
	for _, o := range outcomes {
		took := humanize.Rounded(o.took)
		if o.err != nil {
			t.Add(o.kernel, resultText(cmdutil.ExitCode(o.err)), "-", took, "-", "-", shortly(o.err))
			continue
		}
		t.Add(o.kernel, resultWord(0), fmt.Sprint(len(o.manifest.Functions)), took, o.out, string(bundle.DigestOf(o.file)), leftOut(o.manifest))
	}
	return t
}

// shortly summarises an error that was already reported in full: a refusal by its code, others by their first line.
func shortly(err error) string {
	if code := mend.RefusalCode(err); code != "" {
		return string(code)
	}
	return humanize.FirstLine(err.Error())
}

// severity lists the exit codes of build, the worst first.
var severity = [...]int{1, exitSource, cmdutil.ExitRefused, exitNothing, 0}

// worst returns an error with the worst exit code of all, or nil.
func worst(outcomes []outcome) error {
	rank, failed := len(severity)-1, 0
	for _, o := range outcomes {
		if o.err != nil {
			failed++
			rank = min(rank, max(0, slices.Index(severity[:], cmdutil.ExitCode(o.err))))
		}
	}
	if failed == 0 {
		return nil
	}
	return cmdutil.WithExitCode(severity[rank], fmt.Errorf("build failed for %d of %d kernels", failed, len(outcomes)))
}

func resultWord(code int) string {
	switch code {
	case 0:
		return "built"
	case cmdutil.ExitRefused:
		return "refused"
	case exitNothing:
		return "nothing changed"
	case exitSource:
		return "source"
	}
	return "error"
}

// resultText is resultWord, which is a JSON value, for the table.
func resultText(code int) string {
	if code == exitSource {
		return "source error"
	}
	return resultWord(code)
}

// lockedWriter lets several builds write lines to one place.
type lockedWriter struct {
	mu sync.Mutex
	w  io.Writer
}

func (l *lockedWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(p)
}
