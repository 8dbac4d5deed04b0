package buildcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/builder/advisory"
	"github.com/afloat-project/afloat/internal/builder/build"
	"github.com/afloat-project/afloat/internal/builder/elfdiff"
	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/builder/patch"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
)

// NextSteps returns each distinct step of the advice once, after the CVEs that it applies to.
func NextSteps(advice []cve.Advice) []string {
	var steps []string
	cves := map[string][]string{}
	for _, a := range advice {
		if len(advice) > 1 && len(a.Shield) == 0 {
			a.Unshielded = nil // so that CVEs with the same fixed kernel share a line
		}
		for _, step := range a.Steps() {
			steps = append(steps, step)
			if a.CVE != "" && !slices.Contains(cves[step], string(a.CVE)) {
				cves[step] = append(cves[step], string(a.CVE))
			}
		}
	}
	slices.Sort(steps) // shields by module, then reboots
	steps = slices.Compact(steps)
	for i, step := range steps {
		if len(cves[step]) > 0 {
			steps[i] = strings.Join(cves[step], ", ") + ": " + step
		}
	}
	return steps
}

// WithNextSteps returns err with the operator's steps as its last hints. It keeps the exit code.
func WithNextSteps(err error, steps []string) error {
	if err == nil || len(steps) == 0 {
		return err
	}
	var hints []string
	if h, ok := errors.AsType[*cmdutil.HintError](err); ok && h.Hint != "" {
		hints = append(hints, h.Hint)
	}
	for _, step := range steps {
		hints = append(hints, "for operators: "+step)
	}
	return cmdutil.WithHint(err, "%s", strings.Join(hints, "\nhint: "))
}

// PrintNextSteps ends the output of a command that succeeded without some fixes.
func PrintNextSteps(w io.Writer, steps []string) {
	if len(steps) > 0 {
		fmt.Fprintf(w, "\nnext steps for what is not fixed:\n  %s\n", strings.Join(steps, "\n  "))
	}
}

// distinct merges the refusals that several objects report for one change, and keeps their order.
func distinct(refusals []elfdiff.Refusal) (out []elfdiff.Refusal) {
	for _, r := range refusals {
		at := slices.IndexFunc(out, func(o elfdiff.Refusal) bool {
			return o.Class == r.Class && o.Symbol == r.Symbol && o.Section == r.Section && o.Why == r.Why && slices.Equal(o.Diffs, r.Diffs)
		})
		if at < 0 {
			out = append(out, r)
		} else if !slices.Contains(strings.Split(out[at].Source, ", "), r.Source) {
			out[at].Source = strings.Trim(out[at].Source+", "+r.Source, ", ")
		}
	}
	return out
}

// unfixed is what a build did not deliver.
type unfixed struct {
	cves, files []string
}

var cveName = regexp.MustCompile(`CVE-\d{4}-\d{4,10}`)

// unfixedBy returns the CVEs and files of a refused build, or of the patches that a build skipped.
// A patch that does not apply or compile counts only if it is for a CVE.
func (j buildJob) unfixedBy(o outcome) (u unfixed) {
	u.cves = slices.Clone(j.flags.cves)
	if o.err != nil {
		u.files = slices.Clone(j.flags.undo)
	}
	for _, in := range j.inputs {
		skipped := slices.ContainsFunc(o.manifest.Waivers, func(w bundle.Waiver) bool { return w.Kind == build.WaiverLeftOut && w.Of == in.Name })
		if o.err == nil && !skipped {
			continue
		}
		u.cves = append(u.cves, cveName.FindAllString(in.Name, -1)...)
		if p, err := patch.Parse(in.Name, in.Text); err == nil { // readDiffs has reported invalid patches
			u.files = append(u.files, p.Paths()...)
		}
	}
	u.cves = slices.DeleteFunc(u.cves, func(id string) bool { return slices.Contains(o.manifest.CVEs, id) })
	code := cmdutil.ExitCode(o.err)
	brokenFix := code == exitSource && len(u.cves) > 0
	if o.err == nil || code == cmdutil.ExitRefused || brokenFix {
		return u
	}
	return unfixed{}
}

// nextSteps returns what an operator can do about the fixes that a build did not deliver.
func (j buildJob) nextSteps(ctx context.Context, o outcome) []string {
	u := j.unfixedBy(o)
	if len(u.files) == 0 {
		return nil
	}
	steps, err := u.steps(ctx, o.kernel)
	if err != nil {
		return append([]string{"cannot look up a shield or the first fixed kernel: " + err.Error()}, cve.Advice{}.Steps()...)
	}
	return steps
}

// steps looks up the fixes in the kernel's kit and the local CVE data.
func (u unfixed) steps(ctx context.Context, kernel string) ([]string, error) {
	cache, err := kit.UserCache()
	if err != nil {
		return nil, err
	}
	ref, err := kit.ParseRef(kernel)
	if err != nil {
		return nil, err
	}
	k, err := cache.Open(ref)
	if err != nil {
		return nil, err
	}
	d, err := advisory.ReadFile(CVEFile(cache))
	if errors.Is(err, fs.ErrNotExist) {
		d = &cve.Data{}
	} else if err != nil {
		return nil, err
	}
	paths := slices.Clone(u.files)
	for _, id := range u.cves {
		r, _ := d.Find(cve.ID(id))
		paths = append(paths, r.Files...)
	}
	modules, err := advisory.Survey(ctx, k, paths, func(string) {})
	if err != nil {
		return nil, err
	}
	d.AddKernel(modules)
	return u.advise(d, modules), nil
}

// advise goes by a CVE's record if the data lists it as open, and otherwise by the patched files.
func (u unfixed) advise(d *cve.Data, k *cve.Kernel) []string {
	if len(u.cves) == 0 {
		return append([]string{"pass --cve to see the first fixed kernel"}, k.Advise(u.files).Steps()...)
	}
	var notes []string
	var advice []cve.Advice
	for _, id := range slices.Compact(slices.Sorted(slices.Values(u.cves))) {
		a := d.Advise(cve.ID(id), k.ID)
		if _, known := d.Find(cve.ID(id)); !known {
			notes = append(notes, id+` is not in the local CVE data; run "afloat cve update" to see the first fixed kernel`)
		} else if a.CVE == "" {
			notes = append(notes, "according to the CVE data, this kernel does not have "+id)
		}
		if a.CVE == "" {
			a = k.Advise(u.files)
		}
		advice = append(advice, a)
	}
	return append(notes, NextSteps(advice)...)
}
