// Package buildcmd holds the commands that turn a source diff into a signed bundle.
package buildcmd

import (
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/builder/build"
	"github.com/afloat-project/afloat/internal/builder/elfdiff"
	"github.com/afloat-project/afloat/internal/builder/kbuild"
	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/builder/patch"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// exitSource: the patch does not apply, or the patched source does not compile.
const exitSource = 4

type buildFlags struct {
	keys                      KeyFlags
	name, out, packages, on   string
	reboot                    string
	check, patchSet           string
	kernels, cves, publishers []string
	undo                      []string
	from                      string
	jobs                      int
	noCache, quiet            bool
	bootTest, noBootTest      bool
	leaveOutStuck, keepGoing  bool
}

func NewBuild() *cobra.Command {
	var f buildFlags
	cmd := &cobra.Command{
		Use:   "build --kernel KERNEL --key KEY --name NAME -o OUT.afloat FIX.patch...",
		Short: "Build a signed live patch from source patches",
		Long: `Build a signed live patch (a bundle) for a kernel from source patches.

The patches are applied in order to the kernel's source. afloat compiles the affected objects
before and after, checks that the originals match the shipped kernel, and links the changes into
a livepatch module. It then boot-tests the module in QEMU and signs it with the publisher's key.

Name kernels as for "afloat kernel fetch", or as local:RELEASE after "afloat kernel add".

Patches: any unified diff is accepted, including a mailbox from git format-patch, in which each
message counts as one patch. Hunks must apply without fuzz. Word diffs, colored or line-wrapped
diffs and quilt series files are refused.

Cumulative patches: a live patch replaces all earlier ones, so it must include their fixes.
--on includes the patches and CVEs of the previous bundle for the same kernel. That bundle must
be signed with --key, or with a key given by --publisher-key.

Boot test: the test takes about half a minute. Meanwhile, the module is available next to the
output file as *.draft.ko. If QEMU is not installed, the test is skipped with a warning. If it
cannot run for another reason, the build fails. Untested bundles are marked in
"afloat bundle list" and "afloat rollout plan".

Reboots: use --reboot promptly if memory may already be corrupted; patched hosts are then due
for a reboot within 72 hours. Use --reboot required if the live patch is not a complete fix;
hosts must then boot another kernel, and this kernel gets no later live patches. A bundle built
with --on inherits the setting. The server uses the stricter of this setting and the policy.

Regressions: --undo FILE --from VERSION changes a source file, and the header of the same name,
to their content in another version of Debian's kernel package. The build lists the CVE fixes
that this removes. Like any patch, it is refused if it changes a type's layout.

Several kernels: repeat --kernel to build one bundle for each, in parallel. In the paths of -o
and --on, %k is replaced by the kernel release. One failure does not stop the other builds.

Patch sets: --patch-set reads the settings from a YAML file with the keys name, cves, reboot,
kernels, patches, output, on, check and bootTest. Its paths are relative to the file. Flags and
arguments override the file.

Exit codes (with several kernels, the first that applies):
  1  error
  4  a patch does not apply, or the patched source does not compile
  2  the change cannot be live patched, or the boot test failed
  3  the patches do not change the kernel's compiled code
  0  built`,
		Example: "  afloat bundle build --kernel debian:6.1.0-47-amd64 --key publisher --name 2026-11-ext4 -o ext4.afloat ext4.patch\n" +
			"  afloat bundle build --kernel debian:6.1.0-47-amd64 --key publisher --name 2026-12-net -o net.afloat --on ext4.afloat net.patch\n" +
			"  afloat bundle build --patch-set ext4.yaml --key publisher",
		GroupID: "build",
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			files, err := f.fill(args)
			if err != nil {
				return err
			}
			return runBuild(cmd, f, files)
		},
	}
	f.bind(cmd.Flags())
	return output.AddFlags(cmd)
}

func (f *buildFlags) bind(flags *pflag.FlagSet) {
	flags.StringArrayVar(&f.kernels, "kernel", nil, "kernel to build for, such as debian:6.1.0-47-amd64 (required); may be repeated")
	flags.StringVar(&f.patchSet, "patch-set", "", "YAML file with the kernels, patches and other settings")
	f.keys.Bind(flags, "")
	flags.StringVar(&f.name, "name", "", "name of the patch set, the same for every kernel (required)")
	flags.StringVarP(&f.out, "output", "o", "", "bundle file to write (required); %k is replaced by the kernel release")
	flags.StringArrayVar(&f.cves, "cve", nil, "CVE that the patch fixes; may be repeated")
	flags.StringArrayVar(&f.undo, "undo", nil, "kernel source file to take from the package version in --from; may be repeated")
	flags.StringVar(&f.from, "from", "", "with --undo: kernel package version, such as 6.1.190-1")
	flags.StringVar(&f.reboot, "reboot", "", "mark the patch as needing a reboot: promptly or required (default: no urgent reboot)")
	flags.StringVar(&f.on, "on", "", "previous bundle, whose patches are applied first; %k is replaced by the kernel release")
	flags.StringArrayVar(&f.publishers, "publisher-key", nil, "additional public key to trust for the --on bundle; may be repeated")
	flags.BoolVar(&f.bootTest, "boot-test", false, "require the boot test: fail instead of warning if QEMU is not installed")
	flags.BoolVar(&f.noBootTest, "no-boot-test", false, "skip the boot test in QEMU; the bundle records this")
	flags.StringVar(&f.check, "check", "", "script that must exit with 0 in the boot test while the patch is applied; implies --boot-test")
	flags.BoolVar(&f.leaveOutStuck, "leave-out-stuck", false, "skip patches that replace a function that some task never returns from")
	flags.IntVarP(&f.jobs, "jobs", "j", 0, "number of parallel compilations (default: one per CPU)")
	flags.BoolVar(&f.noCache, "no-cache", false, "recompile every object instead of using the cache")
	flags.BoolVar(&f.keepGoing, "keep-going", false, "skip patches that do not apply, do not compile or cannot be live patched, and build the rest")
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "do not print progress")
	packagesFlag(flags, &f.packages)
}

func checkCVEs(names []string) error {
	pattern := regexp.MustCompile(`^CVE-\d{4}-\d{4,}$`)
	for _, name := range names {
		if !pattern.MatchString(name) {
			return fmt.Errorf("invalid --cve %q: expected the form CVE-2026-0001", name)
		}
	}
	return nil
}

func runBuild(cmd *cobra.Command, f buildFlags, files []string) error {
	start := time.Now()
	keys, err := f.keys.Open(cmd)
	if err != nil {
		return err
	}
	if err := errors.Join(bundle.CheckName(f.name), checkCVEs(f.cves)); err != nil {
		return fmt.Errorf("cannot build: %w", err)
	}
	inputs, err := readDiffs(files)
	if err != nil {
		return err
	}
	reboot, err := bundle.ParseReboot(f.reboot)
	if err != nil {
		return cmdutil.WithHint(fmt.Errorf("cannot build: %w", err), "omit --reboot if the patch needs no urgent reboot")
	}
	targets, err := f.targets()
	if err != nil {
		return err
	}
	for _, t := range targets { // now, not when all is compiled
		if info, err := os.Stat(filepath.Dir(t.out)); err != nil || !info.IsDir() {
			return cmdutil.WithHint(fmt.Errorf("cannot write %s: directory %s not found", t.out, filepath.Dir(t.out)), `run "mkdir -p %s"`, filepath.Dir(t.out))
		}
	}
	var check []byte
	if f.check != "" {
		f.bootTest = true
		if check, err = input.Text(f.check, input.MaxSettings); err != nil {
			return fmt.Errorf("read check script: %w", err)
		}
	}
	j := buildJob{reboot: reboot, check: check, flags: f, keys: keys, inputs: inputs, start: start}
	if len(targets) > 1 {
		return j.runMany(cmd, targets)
	}
	o := j.build(cmd, targets[0], "")
	o.next = j.nextSteps(cmd.Context(), o)
	if o.err != nil || output.Structured(cmd) {
		return cmp.Or(output.Document(cmd, buildResults(o)), WithNextSteps(o.err, o.next))
	}
	fmt.Fprintf(cmd.OutOrStdout(), "wrote %s: %s for %s, %s, %s bytes, %s\n",
		o.out, o.manifest.Name, o.manifest.Kernel, humanize.Count(len(o.manifest.Functions), "function"), humanize.Thousands(len(o.file)), bundle.DigestOf(o.file))
	if without := leftOut(o.manifest); without != "" {
		fmt.Fprintf(cmd.OutOrStdout(), "%s; run \"afloat bundle inspect %s\" to see why\n", without, o.out)
	}
	PrintNextSteps(cmd.OutOrStdout(), o.next)
	return nil
}

// leftOut names the diffs that a build went on without; "" for none.
func leftOut(m bundle.Manifest) string {
	var names []string
	for _, w := range m.Waivers {
		if w.Kind == build.WaiverLeftOut {
			names = append(names, w.Of)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "skipped " + strings.Join(names, ", ")
}

// PrivateKey reads the key that bundles are signed with.
func PrivateKey(path string) (ed25519.PrivateKey, error) {
	data, err := input.Text(path, input.MaxSecret)
	if err != nil {
		return nil, cmdutil.WithHint(fmt.Errorf("read key: %w", err), `to create a key, run "afloat publisher keygen -o %s"`, strings.TrimSuffix(path, ".pub"))
	}
	key, err := bundle.ParsePrivateKey(data)
	if err != nil {
		return nil, cmdutil.WithHint(fmt.Errorf("cannot sign with %s: %w", path, err), `pass the private key from "afloat publisher keygen", not the .pub file or a module key; for an external key, add --key-command`)
	}
	return key, nil
}

// buildJob is what the builds for all kernels share.
type buildJob struct {
	flags  buildFlags
	keys   Keys
	inputs []build.Input
	check  []byte // the author's check script; nil for none
	reboot bundle.Reboot
	start  time.Time
	notes  []string // to go with what the build finds out
	// replaces are earlier bundles that hosts may run, the most likely first.
	replaces []*bundle.Bundle
	// reportsSkips is that of build.Options.
	reportsSkips bool
}

// build builds for one kernel and writes the bundle; prefix begins each line of progress.
func (j buildJob) build(cmd *cobra.Command, t kernelTarget, prefix string) outcome {
	began := time.Now()
	out, err := j.try(cmd, t, prefix)
	o := outcome{kernelTarget: t, took: time.Since(began), err: err}
	if err == nil {
		o.file, o.manifest = out.File, out.Manifest
	}
	return o
}

func (j buildJob) try(cmd *cobra.Command, t kernelTarget, prefix string) (*build.Output, error) {
	progress := cmd.ErrOrStderr()
	if j.flags.quiet {
		progress = io.Discard
	}
	tell := func(step string) {
		Progress(progress, j.start, prefix+step)
	}
	draft, err := j.draft(cmd, t, progress, tell)
	if err != nil {
		if _, statErr := os.Stat(t.out); statErr == nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "%swarning: %s was not updated and still holds an earlier build\n", prefix, t.out)
		}
		return nil, err
	}
	out, err := draft.Seal(j.keys.Publisher)
	if err != nil {
		return nil, err
	}
	if err := durable.Write(t.out, out.File, 0o644); err != nil {
		return nil, err
	}
	for _, r := range out.Manifest.Evidence.Risks {
		if r.Kind == bundle.RiskStored {
			Progress(cmd.ErrOrStderr(), j.start, prefix+"warning: review "+r.Function+": "+r.Why) // also with --quiet
		}
	}
	if n := len(out.Manifest.Evidence.Risks); n > 0 {
		tell(fmt.Sprintf(`%s to review: run "afloat bundle inspect %s"`, humanize.Count(n, "risk"), t.out))
	}
	tell("done")
	return out, nil
}

// draft makes the live patch for one kernel, and tries it there if asked to.
func (j buildJob) draft(cmd *cobra.Command, t kernelTarget, progress io.Writer, tell func(string)) (*build.Draft, error) {
	f := j.flags
	if err := checkOutput(t.out); err != nil {
		return nil, err
	}
	earlier, err := j.keys.Predecessor(t.on, f.publishers)
	if err != nil {
		return nil, err
	}
	if earlier != nil && j.keys.Module == nil {
		if _, signed := earlier.Manifest.ModuleSigner(); signed {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: the module of %s is signed, but that of %s will not be, so hosts with Secure Boot will reject it; pass --sign-key and --sign-cert\n", t.on, t.out)
		}
	}
	cache, err := KitCache(progress, f.packages)
	if err != nil {
		return nil, err
	}
	k, err := FetchKit(cmd, cache, t.kernel)
	if err != nil {
		return nil, err
	}
	inputs, err := f.undone(cmd.Context(), cache, k, j.inputs, tell)
	if err != nil {
		return nil, err
	}
	return j.draftWith(cmd, k, earlier, inputs, t.out, tell)
}

// draftWith is draft once its inputs are at hand.
func (j buildJob) draftWith(cmd *cobra.Command, k *kit.Kit, earlier *build.Predecessor, inputs []build.Input, out string, tell func(string)) (*build.Draft, error) {
	f, began := j.flags, time.Now()
	draft, err := build.Make(cmd.Context(), build.Options{
		Kit: k, Name: f.name, CVEs: f.cves, Reboot: j.reboot, On: earlier, Patches: inputs, Parallel: f.jobs, NoCache: f.noCache, LeaveOutStuck: f.leaveOutStuck,
		KeepGoing: f.keepGoing, ReportsSkips: j.reportsSkips, Replaces: j.predecessors(),
		Now: began, Progress: tell, Signer: j.keys.Module,
	})
	if err == nil {
		draft.Manifest.Evidence.Notes = slices.Concat(draft.Manifest.Evidence.Notes, j.notes, droppedNotes(draft.Manifest))
		if earlier != nil {
			draft.Manifest.Inherit(earlier.Manifest)
		}
		err = j.tryOut(cmd.Context(), k, draft, out, tell, cmd.ErrOrStderr())
	}
	if err != nil {
		return nil, explainBuild(err, k.Ref.String())
	}
	return draft, outlastStamp(cmd.Context(), began)
}

// Predecessor reads the bundle to build on; nil for none. Its diffs are signed again, so the
// publisher must still trust it, or name its key in publishers.
func (k Keys) Predecessor(path string, publishers []string) (*build.Predecessor, error) {
	if path == "" {
		return nil, nil
	}
	file, err := input.Bytes(path, bundle.MaxFile)
	if err != nil {
		return nil, fmt.Errorf("read bundle: %w", err)
	}
	return k.PredecessorIn(path, file, publishers)
}

// PredecessorIn is Predecessor for the content of a file. path names it in errors.
func (k Keys) PredecessorIn(path string, file []byte, publishers []string) (*build.Predecessor, error) {
	keys, err := publicKeys(publishers)
	if err != nil {
		return nil, err
	}
	earlier, err := build.ReadEarlier(file, append(keys, k.trustedFor(file)...)...)
	if errors.Is(err, bundle.ErrUnknownPublisher) {
		return nil, cmdutil.WithHint(fmt.Errorf("cannot build on %s: the bundle is not signed with --key or a --publisher-key, or its key is retired", path),
			"if you trust its patches, pass the signer's public key with --publisher-key, or keep it with \"afloat publisher retire --keep\"")
	}
	if err != nil {
		return nil, fmt.Errorf("cannot build on %s: %w", path, err)
	}
	return earlier, nil
}

func readDiffs(files []string) ([]build.Input, error) {
	var inputs []build.Input
	named := map[string]int{}
	for _, name := range files {
		named[filepath.Base(name)]++
	}
	for _, name := range files {
		st, err := os.Stat(name)
		if err != nil {
			return nil, fmt.Errorf("read patch: %w", err)
		}
		if st.Size() > patch.MaxSize {
			return nil, fmt.Errorf("read patch %s: larger than %d bytes", name, patch.MaxSize)
		}
		text, err := input.Bytes(name, patch.MaxSize)
		if err != nil {
			return nil, fmt.Errorf("read patch: %w", err)
		}
		if len(files) > 1 && patch.IsCoverLetter(text) {
			continue
		}
		if _, err := patch.Parse(filepath.Base(name), text); err != nil { // before kits are fetched for it
			return nil, cmdutil.WithExitCode(exitSource, fmt.Errorf("cannot read %s: %w", name, err))
		}
		in := build.Input{Name: filepath.Base(name), Text: text}
		if named[in.Name] > 1 {
			in.Name = filepath.ToSlash(filepath.Clean(name)) // which 0001-fix.patch it is
		}
		inputs = append(inputs, diffsOf(in)...)
	}
	return inputs, nil
}

// diffsOf makes each mail of a mailbox a diff of its own, so that refusals name it and --keep-going
// leaves out no more than it.
func diffsOf(in build.Input) []build.Input {
	mails := patch.Mails(in.Text)
	if len(mails) == 1 {
		return []build.Input{in}
	}
	var out []build.Input
	for i, m := range mails {
		out = append(out, build.Input{Name: fmt.Sprintf("%s:%d (%s)", in.Name, i+1, m.Subject), Text: m.Text})
	}
	return out
}

// explainBuild gives a build's error its exit code and its hint.
func explainBuild(err error, kernel string) error {
	if errors.Is(err, build.ErrUnchanged) {
		return cmdutil.WithExitCode(exitNothing, err)
	}
	if r, ok := errors.AsType[*elfdiff.RefusedError](err); ok {
		r = &elfdiff.RefusedError{Refusals: distinct(r.Refusals)}
		return cmdutil.WithExitCode(cmdutil.ExitRefused, cmdutil.WithHint(r, "%s", refusalHints(r.Refusals)))
	}
	if _, ok := errors.AsType[*lab.BootTestError](err); ok {
		return cmdutil.WithExitCode(cmdutil.ExitRefused, err)
	}
	if clash, ok := errors.AsType[*build.ClashError](err); ok {
		return cmdutil.WithExitCode(exitSource, cmdutil.WithHint(err, "rebase the patch onto the source of %s with %s applied", kernel, clash.With))
	}
	if conflict, ok := errors.AsType[*patch.ConflictError](err); ok {
		return cmdutil.WithExitCode(exitSource, cmdutil.WithHint(err, "%s", cmp.Or(conflict.Hint, "rebase the patch onto the source of "+kernel)))
	}
	if c, ok := errors.AsType[*kbuild.CompileError](err); ok && c.Patched {
		return cmdutil.WithExitCode(exitSource, err)
	}
	return err
}

// refusalHints lists each distinct hint once, and then the reason codes.
func refusalHints(refusals []elfdiff.Refusal) string {
	var hints, codes []string
	seen := map[string]bool{"": true}
	for _, r := range refusals {
		if code := string(r.Code()); code != "" && !slices.Contains(codes, code) {
			codes = append(codes, code)
		}
		if !seen[r.Hint] {
			seen[r.Hint] = true
			hints = append(hints, "for patch authors: "+r.Hint)
		}
	}
	if len(codes) > 0 {
		hints = append(hints, fmt.Sprintf("see reason %s %s in docs/reference/codes.md", humanize.Plural(len(codes), "code", "codes"), strings.Join(codes, ", ")))
	}
	return strings.Join(hints, "\nhint: ")
}
