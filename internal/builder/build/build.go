// Package build makes a bundle from patches: it applies them to a kit's
// source, compiles the objects they touch before and after, compares them,
// proves that the originals are the code that the shipped kernel runs, links a
// livepatch module and seals it with the publisher's key.
package build

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/builder/elfdiff"
	"github.com/afloat-project/afloat/internal/builder/kbuild"
	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/builder/lifetime"
	"github.com/afloat-project/afloat/internal/builder/patch"
	"github.com/afloat-project/afloat/internal/builder/risk"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// Options say what to build.
type Options struct {
	Kit *kit.Kit
	// Name of the patch set, the same for every kernel.
	Name string
	CVEs []string
	// Reboot is how soon one must follow; an earlier bundle may want it sooner.
	Reboot bundle.Reboot
	// On, if set, is the bundle whose patches come before Patches.
	On *Predecessor
	// Replaces are further bundles that hosts may run. Their diffs are not included, but the live
	// patch must be able to take their place.
	Replaces []*Predecessor
	// Patches apply in order; the live patch holds all of them.
	Patches []Input
	Key     crypto.Signer
	// Signer, if set, signs the module itself, for kernels that want it.
	Signer *kbuild.ModuleKey
	// LeaveOutStuck builds without the diffs that would keep every host's transition from
	// ending; otherwise they are refused.
	LeaveOutStuck bool
	// WorkDir is where temporary folders go; "" for the system's.
	WorkDir string
	// Parallel compilations; 0 means one per CPU.
	Parallel int
	// NoCache compiles everything anew.
	NoCache bool
	// MaxAffected is how many sources may use what the patch changes in headers; 0 means
	// kbuild.MaxAffected.
	MaxAffected int
	// KeepGoing leaves out diffs that cannot be live patched, each as a whole.
	KeepGoing bool
	// ReportsSkips is set if the caller prints the reasons in the draft's waivers, so that Progress need not.
	ReportsSkips bool
	// Progress, if set, is told what begins, in words.
	Progress func(string)
	// Now is when the build began.
	Now time.Time
	// Since tells the time passed since Now; time.Since(Now) if nil.
	Since func() time.Duration
}

// Input is one diff.
type Input struct {
	Name string
	Text []byte
}

// Output is a finished build.
type Output struct {
	File     []byte // the bundle
	Manifest bundle.Manifest
	Module   []byte // the .ko inside it
	// Notes are what the operator should read, as sentences.
	Notes []string
}

// ErrUnchanged says that the patches change no code of the kernel.
var ErrUnchanged = errors.New("the patch does not change any compiled code or data in this kernel")

// ClassFile refuses a touched file by its path or kind, before compiling.
const ClassFile elfdiff.Class = "file"

// Build makes a bundle. Errors that callers tell apart: ErrUnchanged;
// *elfdiff.RefusedError, what cannot be live patched; *patch.ConflictError, a
// diff that does not apply, and within a *ClashError where an earlier one is
// the reason; *problem.HintError; *kbuild.CompileError.
func Build(ctx context.Context, o Options) (*Output, error) {
	d, err := Make(ctx, o)
	if err != nil {
		return nil, err
	}
	return d.Seal(o.Key)
}

// Draft is a finished live patch that nobody has signed yet.
type Draft struct {
	Manifest bundle.Manifest
	Module   []byte
}

// Seal signs the draft into a bundle.
func (d *Draft) Seal(key crypto.Signer) (*Output, error) {
	file, err := bundle.Seal(key, d.Manifest, d.Module)
	if err != nil {
		return nil, err
	}
	sealed, err := bundle.Decode(file)
	if err != nil {
		return nil, err
	}
	return &Output{File: file, Manifest: sealed.Manifest, Module: d.Module, Notes: d.Manifest.Evidence.Notes}, nil
}

// Make is Build without the last step, so that the live patch can be tried
// before it is signed. It needs no Key.
func Make(ctx context.Context, o Options) (*Draft, error) {
	if err := o.takeUp(); err != nil {
		return nil, err
	}
	o.nameApart()
	if o.Progress == nil {
		o.Progress = func(string) {}
	}
	if o.Since == nil {
		o.Since = func() time.Duration { return time.Since(o.Now) }
	}
	if o.KeepGoing || o.LeaveOutStuck {
		return o.makeWithout(func(o Options) (*Draft, error) { return o.make(ctx) })
	}
	return o.make(ctx)
}

// make makes one live patch of all diffs.
func (o Options) make(ctx context.Context) (*Draft, error) {
	work, err := os.MkdirTemp(o.WorkDir, "afloat-build-")
	if err != nil {
		return nil, fmt.Errorf("build: %w", err)
	}
	defer os.RemoveAll(work)
	b := &builder{Options: o, work: work}
	draft, err := b.build(ctx)
	return draft, b.explain(err)
}

type builder struct {
	Options
	work      string
	applied   *patch.Result
	includes  *kbuild.Includes
	reach     *kbuild.Reach
	units     []kbuild.Unit
	tables    kit.Tables
	risks     risk.Notes       // of vmlinux
	sources   lifetime.Sources // that the patch touches
	doubts    []lifetime.Doubt
	private   []privateCopy
	slotTable string // see elfdiff.Options
	parts     []*part
	all       []*part // with those that came out the same, for the ledger
	notes     []string
	leftOut   []string // notes on touched files that the live patch does without
}

func (b *builder) build(ctx context.Context) (*Draft, error) {
	if err := b.apply(); err != nil {
		return nil, err
	}
	kernel := make(chan error, 1) // what is known of it is first needed to compare
	go func() { kernel <- b.readKernel() }()
	if err := b.plan(ctx); err != nil {
		return nil, err
	}
	if err := b.compile(ctx); err != nil {
		return nil, err
	}
	if err := <-kernel; err != nil {
		return nil, err
	}
	if err := b.compare(ctx); err != nil {
		return nil, err
	}
	return b.link(ctx)
}

// apply parses the patches and applies them to the kit's source, in memory.
func (b *builder) apply() error {
	b.Progress("applying " + humanize.Count(len(b.Patches), "diff"))
	var patches []*patch.Patch
	for _, in := range b.Patches {
		p, err := patch.Parse(in.Name, in.Text)
		if err != nil {
			return &patch.ConflictError{Patch: in.Name, File: "invalid diff", Why: err.Error()}
		}
		patches = append(patches, p)
	}
	root, err := os.OpenRoot(b.Kit.Source())
	if err != nil {
		return fmt.Errorf("open source: %w", err)
	}
	defer root.Close()
	b.applied, err = b.applyAll(root.ReadFile, patches)
	if err != nil {
		return err
	}
	b.notes = append(b.notes, b.applied.Notes...)
	return nil
}

// plan finds the objects to compile, or refuses.
func (b *builder) plan(ctx context.Context) error {
	sources := b.applied.Sort()
	for _, p := range sources.Ignored {
		b.leaveOut(p, "not part of the running kernel")
	}
	if refused := fileRefusals(sources.Refusals, func(r patch.Refusal) bool { return r.When == patch.Always }); len(refused) > 0 {
		return &elfdiff.RefusedError{Refusals: refused}
	}
	index, err := kbuild.LoadIndex(ctx, b.Kit, b.Progress)
	if err != nil {
		return err
	}
	for _, source := range sources.Compile {
		units, err := index.Units(source)
		if refused, ok := errors.AsType[*kbuild.RefusedError](err); ok && refused.Unbuilt {
			continue // some C files are only ever included by others
		}
		if err != nil {
			return refusedFile(err, b.addsMember)
		}
		b.units = append(b.units, units...)
	}
	if err := b.addReached(ctx, index, sources); err != nil {
		return err
	}
	if len(b.units) == 0 {
		return b.unchanged()
	}
	return b.refuseHookless()
}

// leaveOut notes a touched file that the live patch does without.
func (b *builder) leaveOut(path, why string) {
	b.leftOut = append(b.leftOut, path+" was left out: "+why)
	b.notes = append(b.notes, b.leftOut[len(b.leftOut)-1])
}

// refuseHookless refuses a patch of which no object has entry hooks, before
// anything is compiled: nothing in it could be redirected. Its callbacks could
// still be called.
func (b *builder) refuseHookless() error {
	var refusals []elfdiff.Refusal
	for _, u := range b.units {
		if u.Traceable() || kbuild.SpeaksToBuilder(map[string][]byte{u.Source: b.applied.Files[u.Source]}) {
			return nil
		}
		refusals = append(refusals, elfdiff.Refusal{Class: elfdiff.ClassNoHook, Symbol: u.Source,
			Why:  "the kernel compiles this file without ftrace hooks, so none of its functions can be redirected",
			Hint: "patch the callers in other files instead, or ship the change in a new kernel"})
	}
	return &elfdiff.RefusedError{Refusals: refusals}
}

// addReached adds the objects that differ although their own source is not touched. It
// refuses where one of them cannot be replaced, and notes the files that reach none.
func (b *builder) addReached(ctx context.Context, index *kbuild.Index, sources patch.Sources) error {
	graph, err := b.compiler().LoadIncludes(ctx, index, b.Progress)
	if err != nil {
		return err
	}
	b.includes = graph
	touched := maps.Clone(b.applied.Files)
	for _, path := range sources.Ignored {
		delete(touched, path)
	}
	b.Progress("finding the objects affected by the changed files")
	b.reach, err = b.compiler().Reach(ctx, index, graph, b.units, b.work, touched, b.Progress)
	if err != nil {
		return refusedFile(err, b.addsMember)
	}
	makers, err := b.compiler().Makers(index, slices.Concat(sources.Headers, b.reach.Unbuilt))
	if err != nil {
		return err
	}
	for _, path := range b.reach.Unbuilt {
		b.leaveOut(path, "not built for this kernel")
	}
	refused := fileRefusals(sources.Refusals, func(r patch.Refusal) bool {
		return slices.Contains(b.reach.Unbuilt, r.Path) == (r.When == patch.IfUnbuilt)
	})
	for _, u := range b.reach.Fixed {
		refused = append(refused, elfdiff.Refusal{Class: ClassFile, Symbol: u.Source,
			Why: "the patch affects this file, but " + u.Fixed(), Hint: "ship the change in a new kernel and reboot"})
	}
	refused = append(refused, makerRefusals(makers)...)
	stale, err := b.compiler().RustConstants(ctx, index, b.work, touched)
	if err != nil {
		return err
	}
	refused = append(refused, b.rustRefusals(stale)...)
	if len(refused) > 0 {
		return &elfdiff.RefusedError{Refusals: refused}
	}
	b.units = append(b.units, b.reach.Units...)
	return nil
}

func (b *builder) compiler() *kbuild.Builder {
	return &kbuild.Builder{Kit: b.Kit, Parallel: b.Parallel, NoCache: b.NoCache, MaxAffected: b.MaxAffected}
}

// readKernel reads the kernel's tables and what its code says about replacing functions.
func (b *builder) readKernel() (err error) {
	if b.tables, err = b.Kit.Tables(); err != nil {
		return err
	}
	return b.readRisks()
}

// compile makes both objects of each unit.
func (b *builder) compile(ctx context.Context) error {
	b.Progress("compiling " + humanize.Count(len(b.units), "object") + ", original and patched")
	pairs, err := b.compiler().Compile(ctx, b.work, b.units, b.applied.Files)
	for _, p := range pairs {
		b.parts = append(b.parts, &part{pair: p})
	}
	return err
}

// compare diffs each pair of objects and keeps those that differ.
func (b *builder) compare(ctx context.Context) error {
	b.Progress("comparing objects")
	if err := b.compareParts(nil); err != nil {
		return err
	}
	if err := b.compareWithSlots(); err != nil {
		return err
	}
	if err := b.copyPrivate(); err != nil {
		return err
	}
	if err := b.widen(ctx); err != nil {
		return err
	}
	if err := errors.Join(b.refuseUncovered(ctx), b.refuseUnsafeSlots(), b.refuseMissed(), b.refuseMisread(), b.refuseSuperseded()); err != nil {
		return err
	}
	b.noteIdleWaivers()
	var differ []*part
	var refusals []elfdiff.Refusal
	for _, p := range b.parts {
		for _, r := range p.diff.Refusals {
			r.Source = cmp.Or(r.Source, path.Clean(p.pair.Unit.Source))
			r.Diffs = b.diffsOf(p.pair.Unit.Source)
			refusals = append(refusals, r)
		}
		if p.diff.Empty() {
			b.notes = append(b.notes, p.pair.Unit.Object+" is unchanged by the patch")
			continue
		}
		differ = append(differ, p)
	}
	if len(refusals) == 0 {
		refusals = elfdiff.Uncalled(b.diffs())
	}
	b.all, b.parts = b.parts, differ
	switch {
	case len(refusals) > 0:
		return &elfdiff.RefusedError{Refusals: refusals}
	case len(differ) == 0:
		return b.unchanged()
	}
	b.noteIdleDiffs()
	return nil
}

// noteIdleDiffs names the diffs of a set that change no object of this kernel.
func (b *builder) noteIdleDiffs() {
	if len(b.Patches) == 1 {
		return // it is not idle, or there were no parts
	}
	var busy []string
	for _, p := range b.parts {
		busy = append(busy, b.diffsOf(p.pair.Unit.Source)...)
	}
	for _, in := range b.Patches {
		if !slices.Contains(busy, in.Name) {
			b.notes = append(b.notes, in.Name+" changes nothing in this kernel")
			b.Progress("note: " + b.notes[len(b.notes)-1])
		}
	}
}

// compareParts compares the parts as one patch, with the functions whose callers
// are to be replaced.
func (b *builder) compareParts(unhooked []string) error {
	units := make([]*elfdiff.Unit, len(b.parts))
	if err := b.eachPart(func(i int, p *part) (err error) {
		o := elfdiff.Options{Sizes: b.tables.Sizes, Object: p.pair.Unit.Object, Target: p.pair.Unit.Target(), Slots: true, SlotTable: b.slotTable}
		o.Private = b.privateIn(o.Target)
		if o.Target == "vmlinux" {
			o.BuiltIn, o.Unhooked = true, unhooked
		}
		units[i], err = p.read(o)
		return err
	}); err != nil {
		return err
	}
	elfdiff.Join(units)
	if err := b.eachPart(func(i int, p *part) error {
		p.diff = units[i].Diff()
		return nil
	}); err != nil {
		return err
	}
	elfdiff.Settle(b.diffs())
	return b.eachPart(func(_ int, p *part) error { return p.compareTypes() })
}

// eachPart does something with all parts, some at once.
func (b *builder) eachPart(do func(int, *part) error) error {
	var group errgroup.Group
	group.SetLimit(max(1, b.compiler().Jobs()))
	for i, p := range b.parts {
		group.Go(func() error { return do(i, p) })
	}
	return group.Wait()
}

func (b *builder) diffs() []*elfdiff.Diff {
	var out []*elfdiff.Diff
	for _, p := range b.parts {
		out = append(out, p.diff)
	}
	return out
}

// noteIdleWaivers tells the author what need not have been said, when all has been looked at.
func (b *builder) noteIdleWaivers() {
	for _, p := range b.parts {
		if len(p.diff.Chunks) == 0 {
			continue // nothing of it is loaded
		}
		for _, w := range p.diff.IdleWaivers() {
			if w.Kind == elfdiff.IgnoreFunction && b.sources.Rewritten(w.Of) && !p.defines(w.Of) {
				p.diff.Refusals = append(p.diff.Refusals, elfdiff.Refusal{Class: elfdiff.ClassAuthor, Symbol: w.Of, Source: fmt.Sprintf("%s:%d", p.pair.Unit.Source, w.Line),
					Why:  "the function's change cannot be waived, because the function is inlined into its callers",
					Hint: "drop the change from the patch, or waive the callers instead"})
				continue
			}
			p.diff.Notes = append(p.diff.Notes, fmt.Sprintf("%s:%d: the waiver for %s is unused", p.pair.Unit.Source, w.Line, w.Of))
		}
	}
}
