package fixbuild

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/builder/advisory"
	"github.com/afloat-project/afloat/internal/builder/build"
	"github.com/afloat-project/afloat/internal/builder/mend"
	"github.com/afloat-project/afloat/internal/builder/sandbox"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// job is the worker's standard input. Both sides are the same program, so it has no version.
type job struct {
	Name   string
	Kernel kernel.ID
	CVEs   []cve.ID
	Data   []byte
	On     *build.Predecessor
	// Commits is a clone of the stable branch, or "". With OnlyCommits, Debian's patches are not used.
	Commits     string
	OnlyCommits bool
	Signed      string
	Adapted     map[cve.ID]build.Input
	NoBootTest  bool
	Start       time.Time
}

// result is the worker's standard output. Without an error, a stable version or a module, the kernel needs no patch.
type result struct {
	Manifest bundle.Manifest
	Module   []byte
	// Origins say where the diffs came from.
	Origins []string
	// Series is the CVE data's, with the kit's backports. Survey is set if no patch was built, for shields.
	Series []*cve.Series
	Survey *cve.Kernel
	// StableFrom is set if the job must be repeated with the stable commits since that version.
	StableFrom  string
	Error, Hint string
}

// maxResult bounds what a worker writes, in bytes.
const maxResult = 2*bundle.MaxFile + cve.MaxFile

// draft has a worker build the patch, and adds what it has learnt to the CVE data.
func (r *Run) draft(ctx context.Context, t *target) (res result, err error) {
	var data bytes.Buffer
	if err := r.known.Write(&data); err != nil {
		return res, err
	}
	j := job{
		Name: r.patchName(), Kernel: t.kernel, CVEs: t.missing(), Data: data.Bytes(), On: t.base,
		Commits: r.commits, OnlyCommits: r.commits != "", Signed: r.signed, NoBootTest: r.noBootTest, Start: r.start,
	}
	if j.Adapted, err = mend.AdaptedFor(r.adapted, t.kernel.Release, mend.ReadAdapted); err != nil {
		return res, err
	}
	if res, err = r.runWorker(ctx, j); err == nil && res.StableFrom != "" {
		if j.Commits, err = r.fetchStable(ctx, res.StableFrom); err == nil {
			res, err = r.runWorker(ctx, j)
		}
	}
	r.known.AddSeries(res.Series)
	if res.Survey != nil {
		r.known.AddKernel(res.Survey)
	}
	switch {
	case err != nil || res.Error == "":
		return res, err
	case res.Hint == "":
		return res, errors.New(res.Error)
	}
	return res, cmdutil.WithHint(errors.New(res.Error), "%s", res.Hint)
}

func (r *Run) patchName() string {
	return strings.ToLower(r.Subject) + "-" + r.start.UTC().Format("20060102-150405")
}

// fetchStable updates the clone that "afloat cve fix" and "afloat publish" use too.
func (r *Run) fetchStable(ctx context.Context, since string) (string, error) {
	dir := filepath.Join(r.cache.Dir, "stable.git")
	from, err := cve.ParseVersion(since)
	if err == nil {
		err = advisory.FetchStable(ctx, advisory.Stable, dir, from, r.progress)
	}
	if err != nil {
		return "", cmdutil.WithHint(err, "pass a clone of the stable branch with --commits, or your own backport with --adapted")
	}
	return dir, nil
}

// sharedCaches have kits that a worker may use and not change.
func (r *Run) sharedCaches() (dirs []string) {
	for _, dir := range append([]string{r.cache.Dir}, r.cache.Shared...) {
		if resolved, err := sandbox.Path(dir); err == nil {
			dirs = append(dirs, resolved)
		}
	}
	return dirs
}

func (r *Run) runWorker(ctx context.Context, j job) (res result, err error) {
	self, err := os.Executable()
	if err != nil {
		return res, err
	}
	box := sandbox.Sandbox{Inputs: []string{self}, Secrets: r.keyFlags.Files()}
	if box.Dir, err = sandbox.DefaultDir(); err != nil {
		return res, err
	}
	if helper, err := lab.FindGuestHelper(); err == nil {
		box.Inputs = append(box.Inputs, helper)
	}
	packages := r.cache.PackageDir
	for _, path := range []*string{&j.Commits, &j.Signed, &packages} {
		if resolved, err := sandbox.Path(*path); *path != "" && err == nil {
			*path, box.Inputs = resolved, append(box.Inputs, resolved)
		}
	}
	r.cache.ShareIndexes()
	for _, dir := range r.sharedCaches() {
		box.Inputs = append(box.Inputs, filepath.Join(dir, "kits"))
	}
	cmd, err := box.Command(ctx, self, "fix", "--"+workerFlag, r.Subject)
	request, invalid := json.Marshal(j)
	if err := cmp.Or(err, invalid); err != nil {
		return res, err
	}
	cmd.Env = append(cmd.Env, "AFLOAT_KITS="+strings.Join(r.sharedCaches(), ":"), "AFLOAT_PACKAGES="+packages)
	cmd.Stdin, cmd.Stderr, cmd.Limit, cmd.Grace = bytes.NewReader(request), r.Cmd.ErrOrStderr(), maxResult, 5*time.Second
	out, err := cmd.Run(ctx)
	if err == nil {
		err = json.Unmarshal([]byte(out.Stdout), &res)
	}
	if err != nil {
		return result{}, fmt.Errorf("build in the sandbox: %w", err)
	}
	return res, nil
}
