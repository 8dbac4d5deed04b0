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
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/builder/advisory"
	"github.com/afloat-project/afloat/internal/builder/build"
	"github.com/afloat-project/afloat/internal/builder/kbuild"
	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/builder/mend"
	"github.com/afloat-project/afloat/internal/cli/buildcmd"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/cve"
)

// worker does one job in the sandbox.
type worker struct {
	job
	cmd   *cobra.Command
	cache *kit.Cache
	kit   *kit.Kit
	data  *cve.Data
	// plan has the fixes that are settled: found and tried, or refused.
	plan mend.Plan
	out  result
}

// Work reads a job from standard input, and writes its result to standard output.
func Work(cmd *cobra.Command) error {
	w := worker{cmd: cmd}
	if err := json.NewDecoder(cmd.InOrStdin()).Decode(&w.job); err != nil {
		return fmt.Errorf("read the job: %w", err)
	}
	ctx := cmd.Context()
	err := w.work(ctx)
	if errors.Is(err, kit.ErrReadOnly) {
		w.tell("copying the kit, because this build must write to it")
		if _, err = w.cache.Adopt(ctx, w.kit); err == nil {
			w = worker{job: w.job, cmd: cmd}
			err = w.work(ctx)
		}
	}
	if err != nil {
		w.out.Error = err.Error()
		if hinted, ok := errors.AsType[*cmdutil.HintError](err); ok {
			w.out.Hint = hinted.Hint
		}
	}
	if w.kit != nil && w.out.Module == nil && w.out.StableFrom == "" {
		if w.out.Survey, err = advisory.Survey(ctx, w.kit, w.data.Paths(), w.tell); err != nil {
			w.tell("warning: no shield can be offered: " + err.Error())
		}
	}
	return json.NewEncoder(os.Stdout).Encode(w.out) // the command's own writer masks control characters
}

func (w *worker) tell(step string) { buildcmd.Progress(w.cmd.ErrOrStderr(), w.Start, step) }

func (w *worker) work(ctx context.Context) (err error) {
	if w.data, err = cve.Read(bytes.NewReader(w.Data)); err != nil {
		return err
	}
	if err := w.fetchKit(ctx); err != nil {
		return err
	}
	if err := advisory.AddBackports(w.data, w.kit); err != nil && !errors.Is(err, advisory.ErrNoChangelog) {
		return err
	}
	w.out.Series = w.data.Series
	only := cve.Data{Series: w.data.Series}
	only.Records = slices.DeleteFunc(slices.Clone(w.data.Records), func(r cve.Record) bool { return !slices.Contains(w.CVEs, r.ID) })
	wanted, _ := mend.Select(&only, w.kit, []cve.Group{{Kernel: w.kit.ID, Names: []string{w.Name}}}, func(cve.Row) bool { return true })
	for _, source := range []func(context.Context, []mend.Wanted) error{w.fromBackports, w.fromDebian, w.fromStable} {
		if wanted = slices.DeleteFunc(wanted, w.settled); len(wanted) == 0 {
			break
		}
		if err := cmp.Or(source(ctx, wanted), w.refusal(nil)); err != nil {
			return err
		}
	}
	if w.out.StableFrom != "" || len(w.plan.Inputs) == 0 {
		return nil
	}
	return w.build()
}

func (w *worker) fetchKit(ctx context.Context) (err error) {
	if w.cache, err = buildcmd.KitCache(w.cmd.ErrOrStderr(), kit.UserPackages()); err != nil {
		return err
	}
	cached, err := w.cache.List()
	if err != nil {
		return err
	}
	k, err := buildcmd.FetchKit(w.cmd, w.cache, kit.NameOf(w.Kernel, cached))
	if err != nil {
		return err
	}
	if why := k.ID.Mismatch(w.Kernel); why != "" {
		return cmdutil.WithHint(fmt.Errorf("the kit is not the kernel that the hosts run: %s", why), `run "afloat kernel add" with that kernel's files`)
	}
	w.kit = k
	index, err := kbuild.LoadIndex(ctx, k, w.tell) // a trial build would spend these minutes in silence
	if err == nil {
		_, err = (&kbuild.Builder{Kit: k}).LoadIncludes(ctx, index, w.tell)
	}
	return err
}

func (w *worker) settled(x mend.Wanted) bool {
	return slices.ContainsFunc(w.plan.Fixes, func(f mend.Fix) bool { return f.ID == x.Record.ID })
}

// try plans some fixes, and settles those for which final returns true.
func (w *worker) try(ctx context.Context, o mend.Options, wanted []mend.Wanted, origin string, final func(mend.Fix) bool) error {
	o.Kit, o.On, o.Progress = w.kit, w.On, w.tell
	plan, err := o.Plan(ctx, wanted)
	if err != nil {
		return err
	}
	if len(plan.Inputs) > 0 {
		w.plan.Inputs, w.out.Origins = append(w.plan.Inputs, plan.Inputs...), append(w.out.Origins, origin)
	}
	for _, f := range plan.Fixes {
		if f.Why == "" || final(f) {
			w.plan.Fixes = append(w.plan.Fixes, f)
		} else {
			w.tell(fmt.Sprintf("%s: cannot use %s: %s", f.ID, origin, mend.Describe(f.Why)))
		}
	}
	return nil
}

func always(mend.Fix) bool { return true }

func (w *worker) fromBackports(ctx context.Context, wanted []mend.Wanted) error {
	wanted = slices.DeleteFunc(slices.Clone(wanted), func(x mend.Wanted) bool { return w.Adapted[x.Record.ID].Name == "" })
	return w.try(ctx, mend.Options{History: &mend.History{}, Adapted: w.Adapted}, wanted, "your backport", always)
}

// fromDebian leaves a fix to the stable branch if Debian has no file for it, or that needs earlier commits.
func (w *worker) fromDebian(ctx context.Context, wanted []mend.Wanted) error {
	if w.OnlyCommits || w.kit.Ref.Distro != kit.Debian {
		return nil
	}
	w.tell("looking for the fix in Debian's source packages")
	warn := func(err error) { w.tell("warning: Debian's source packages may be out of date: " + err.Error()) }
	uploads, err := w.cache.LaterUploads(ctx, w.kit, warn)
	if err != nil {
		return err
	}
	for _, u := range uploads {
		here := slices.DeleteFunc(slices.Clone(wanted), func(x mend.Wanted) bool {
			best, found := mend.UploadFor(x, uploads)
			return !found || best != u
		})
		if len(here) == 0 {
			continue
		}
		paths, err := w.cache.AddedPatches(ctx, w.kit, u)
		if kit.Absent(err) {
			warn(err)
			continue
		} else if err != nil {
			return err
		}
		history, err := mend.OpenPatches(paths)
		if err != nil {
			return err
		}
		refused := func(f mend.Fix) bool { return f.Code != "" }
		if err := w.try(ctx, mend.Options{History: history}, here, "Debian's source package "+u.Version, refused); err != nil {
			return err
		}
	}
	return nil
}

func (w *worker) fromStable(ctx context.Context, wanted []mend.Wanted) error {
	from := advisory.SourceVersion(w.kit)
	if i := slices.IndexFunc(wanted, func(x mend.Wanted) bool { return len(x.Lacks) == 0 }); i >= 0 && !w.OnlyCommits {
		return cmdutil.WithHint(fmt.Errorf("the stable branch %s has no fix for %s yet", advisory.Branch(from), wanted[i].Record.ID),
			`run "afloat cve update" later and repeat the command, or pass your own backport with --adapted`)
	}
	if w.Commits == "" {
		w.out.StableFrom = from.String()
		return nil
	}
	w.tell("reading the stable commits")
	history, err := mend.Open(ctx, w.Commits, from)
	if err != nil {
		return err
	}
	if _, err := history.Authenticate(ctx, w.data.Records); err != nil {
		return err
	}
	dir, err := w.newerSource(ctx)
	if err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // it is only read
	return w.try(ctx, mend.Options{History: history, Signed: root.ReadFile}, wanted, "the stable commits", always)
}

// newerSource returns the tree that vouches for stable commits.
func (w *worker) newerSource(ctx context.Context) (string, error) {
	if w.Signed != "" {
		return w.Signed, nil
	}
	if w.kit.Ref.Distro == kit.Debian {
		if dir, err := w.cache.NewestSource(ctx, w.kit, w.tell); dir != "" || err != nil {
			return dir, err
		}
	}
	newer, err := mend.NewerKit(w.cache, w.kit, "")
	if newer != nil {
		return newer.Source(), nil
	}
	return "", cmp.Or(err, cmdutil.WithHint(errors.New("cannot verify the stable commits: no newer source of the distribution is known"),
		`update the package lists, run "afloat kernel fetch" for a newer kernel, or pass a source tree that has the fix with --signed`))
}

// refusal returns an error if a fix was refused alone, or is among those that the whole build has dropped.
// A patch with a part of an advisory would be no remedy for it.
func (w *worker) refusal(dropped map[string]string) error {
	var lines []string
	for _, f := range w.plan.Fixes {
		if why := cmp.Or(f.Why, dropped[string(f.ID)]); why != "" {
			lines = append(lines, fmt.Sprintf("%s: %s", f.ID, mend.Describe(why)))
		}
	}
	if len(lines) == 0 {
		return nil
	}
	hint := "a reviewed backport that avoids this can be passed with --adapted"
	if len(w.CVEs) > len(lines) {
		hint += `; "afloat fix CVE --build" tries one of the advisory's other CVEs`
	}
	return cmdutil.WithHint(errors.New(strings.Join(lines, "\n  ")), "%s", hint)
}

func (w *worker) build() error {
	b := buildcmd.FixBuild{Name: w.Name, Out: filepath.Join(w.cache.Dir, w.Name+".afloat"), NoBootTest: w.NoBootTest, BootTest: !w.NoBootTest, Start: w.Start}
	if err := os.MkdirAll(w.cache.Dir, 0o700); err != nil {
		return err
	}
	b.SetPlan(&w.plan, w.On)
	draft, err := b.Draft(w.cmd, w.kit, w.On, w.tell)
	if errors.Is(err, build.ErrUnchanged) {
		return nil
	} else if err != nil {
		return err
	}
	if err := w.refusal(buildcmd.Dropped(draft.Manifest)); err != nil {
		return err
	}
	if w.On != nil && len(draft.Manifest.Sources) < len(w.On.Manifest.Sources)+len(w.plan.Inputs) {
		return fmt.Errorf("the fix cannot be built together with all parts of the running patch %s", w.On.Manifest.Name)
	}
	w.out.Manifest, w.out.Module = draft.Manifest, draft.Module
	return nil
}
