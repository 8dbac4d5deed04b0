package buildcmd

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/builder/risk"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// inspection is what inspect prints as json or yaml.
type inspection struct {
	Digest bundle.Digest `json:"digest"`
	Bytes  int           `json:"bytes"`
	// Publisher is the id of the given key that signed the bundle; "" if none was given.
	Publisher string `json:"publisher,omitempty"`
	// ModuleSigner is nil if the module is not signed for the kernel.
	ModuleSigner *bundle.ModuleSigner `json:"module_signer,omitempty"`
	// Support is how long the kernel's vendor repairs it; nil where that is not known.
	Support *risk.Support `json:"support,omitempty"`
	// Risks are those of the manifest, and what is known only now.
	Risks []bundle.Risk `json:"risks"`
	// Passage is from the bundle given with --from; nil without.
	Passage  *passage        `json:"passage,omitempty"`
	Manifest bundle.Manifest `json:"manifest"`
}

type inspectFlags struct {
	keys                   []string
	extract, profile, from string
	diffs                  bool
}

func NewInspect() *cobra.Command {
	var f inspectFlags
	cmd := &cobra.Command{
		Use:   "inspect FILE.afloat",
		Short: "Show the contents and build evidence of a bundle file",
		Long: `Show a bundle's kernel, the functions that it replaces, its patches and its build evidence.
The module's checksum is always checked. The signature is verified only with --publisher-key.

Risks are problems that can occur even if the patch is correct. In JSON, each has a kind:
  stall             tasks sleep in the function or below it, which delays the transition
  untraced-caller   a caller cannot be redirected, so any inlined copy stays unpatched
  stored            old and new code may disagree about stored state, or about its locks
  hot               the function has at least 1% of the samples in --profile, or 5% with its callees
  unreliable-stack  the kernel lacks live patching support or reliable stack traces
  support           the vendor no longer maintains this kernel (known for Debian only)

Calls through function pointers are not analysed, so the list may be incomplete.`,
		Example: "  afloat bundle inspect ext4.afloat --publisher-key publisher.pub\n" +
			"  afloat bundle inspect net.afloat --from ext4.afloat\n" +
			"  afloat bundle inspect ext4.afloat --profile perf-report.txt",
		GroupID: "build",
		Args:    cobra.ExactArgs(1),
	}
	output.AddFlags(cmd)
	cmd.Flags().StringArrayVar(&f.keys, "publisher-key", nil, "public key that must have signed the bundle; may be repeated")
	cmd.Flags().StringVar(&f.extract, "extract-module", "", "write the kernel module to this file")
	cmd.Flags().StringVar(&f.profile, "profile", "", "output of perf report --stdio or perf script, or folded stacks, to find hot functions")
	cmd.Flags().StringVar(&f.from, "from", "", "another bundle for the same kernel; show whether hosts can switch between the two atomically")
	cmd.Flags().BoolVar(&f.diffs, "diffs", false, "also print the source patches")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		i, err := inspect(args[0], f)
		if err != nil {
			return err
		}
		if output.Structured(cmd) {
			return output.Document(cmd, i)
		}
		return i.print(cmd.OutOrStdout(), f.diffs)
	}
	return cmd
}

func inspect(path string, f inspectFlags) (*inspection, error) {
	file, err := input.Bytes(path, bundle.MaxFile)
	if err != nil {
		return nil, fmt.Errorf("read bundle: %w", err)
	}
	b, err := bundle.Decode(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	i := &inspection{Digest: bundle.DigestOf(file), Bytes: len(file), Manifest: b.Manifest}
	if s, signed := b.Manifest.ModuleSigner(); signed {
		i.ModuleSigner = &s
	}
	if err := i.weigh(f.profile, time.Now()); err != nil {
		return nil, err
	}
	if i.Publisher, err = verify(b, f.keys); err != nil {
		return nil, err
	}
	if f.from != "" {
		if i.Passage, err = readPassage(f.from, &b.Manifest); err != nil {
			return nil, err
		}
	}
	if f.extract != "" {
		return i, durable.Write(f.extract, b.Payload, 0o644)
	}
	return i, nil
}

// weigh adds what the manifest cannot know: the vendor's support at this time,
// and a profile of a host.
func (i *inspection) weigh(profile string, now time.Time) error {
	i.Risks = slices.Concat([]bundle.Risk{}, i.Manifest.Evidence.Risks)
	if s, known := risk.SupportOf(i.Manifest.Kernel, now); known {
		i.Support = &s
		if s.State == "ended" {
			i.Risks = append(i.Risks, bundle.Risk{Kind: bundle.RiskSupport, Why: s.String()})
		}
	}
	if profile == "" {
		return nil
	}
	text, err := input.Text(profile, input.MaxReport)
	if err != nil {
		return fmt.Errorf("read profile: %w", err)
	}
	p, err := risk.ReadProfile(bytes.NewReader(text))
	if err != nil {
		return cmdutil.WithHint(fmt.Errorf("%s: %w", profile, err), `run "perf record -ag", then "perf report --stdio >%s"`, profile)
	}
	i.Risks = append(i.Risks, p.Hot(i.Manifest.Functions)...)
	return nil
}

// verify returns the id of the key that signed the bundle, or "" where no key was given.
func verify(b *bundle.Bundle, paths []string) (string, error) {
	if len(paths) == 0 {
		return "", nil
	}
	keys, err := publicKeys(paths)
	if err != nil {
		return "", err
	}
	key, err := b.Verify(keys)
	if err != nil {
		return "", err
	}
	return bundle.KeyID(key), nil
}

func publicKeys(paths []string) ([]ed25519.PublicKey, error) {
	var keys []ed25519.PublicKey
	for _, path := range paths {
		data, err := input.Text(path, input.MaxSecret)
		if err != nil {
			return nil, fmt.Errorf("read key: %w", err)
		}
		key, err := bundle.ParsePublicKey(data)
		if err != nil {
			return nil, cmdutil.WithHint(fmt.Errorf("cannot verify with %s: %w", path, err), `pass the .pub file from "afloat publisher keygen"`)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// klpSymbols says how many symbols the kernel looks up when it loads the
// module, which is what its load time grows with.
func klpSymbols(m bundle.Manifest) string {
	s := fmt.Sprintf("%d resolved at load time", m.KlpSymbols)
	if ms := m.Evidence.LoadMS; ms > 0 {
		s += fmt.Sprintf("; loading took %s in the boot test, without KVM", humanize.Rounded(time.Duration(ms)*time.Millisecond))
	}
	return s
}

// print writes the inspection for people.
func (i inspection) print(w io.Writer, diffs bool) error {
	t := cmdutil.Table{}
	i.head(&t)
	i.body(&t)
	if err := t.Write(w); err != nil {
		return err
	}
	if diffs {
		for _, s := range i.Manifest.Sources {
			fmt.Fprintf(w, "\n%s:\n%s", s.Name, s.Diff)
		}
	}
	return nil
}

// head adds what there is one of.
func (i inspection) head(t *cmdutil.Table) {
	m := i.Manifest
	row := func(name, value string) {
		if value != "" {
			t.Add(name, value)
		}
	}
	row("name", m.Name)
	row("cves", strings.Join(m.CVEs, ", "))
	row("reboot", rebootWords(m.Reboot))
	row("digest", string(i.Digest))
	if i.Publisher == "" {
		row("publisher", "not verified (pass --publisher-key)")
	} else {
		row("publisher", i.Publisher+", verified")
	}
	row("created", humanize.Time(m.Created))
	row("kernel", m.Kernel.Release)
	row("", m.Kernel.Version)
	row("build id", m.Kernel.BuildID)
	if i.Support != nil {
		row("support", i.Support.String())
	}
	row("live patching", m.Evidence.LivePatching)
	row("module", fmt.Sprintf("%s, %d bytes, sha256 %s", m.Module, m.Size, m.SHA256))
	if m.Replace {
		row("cumulative", "yes: atomically replaces all earlier live patches")
	}
	unloaded := "at the next boot: after a revert, the kernel may still reference the module"
	if m.Detached {
		unloaded = "right after a revert: the kernel keeps no references to the module"
	}
	row("unloaded", unloaded)
	if s, signed := m.ModuleSigner(); signed {
		row("module signer", strings.TrimSuffix(s.Subject+", key ID "+s.KeyID, ", key ID "))
	} else {
		row("module signer", "none: kernels that enforce module signatures reject it")
	}
	if len(m.Signatures) > 0 {
		row("", fmt.Sprintf("signed under %d names, so it can be loaded that many times per boot", 1+len(m.Signatures)))
	}
	row("built on", string(m.On))
	row("klp symbols", klpSymbols(m))
	row("kit", m.Evidence.Kit)
	row("compiler", m.Evidence.Compiler)
	row("build time", humanize.Rounded(time.Duration(m.Evidence.BuildMS)*time.Millisecond))
}

// rebootWords say what a manifest wants.
func rebootWords(r bundle.Reboot) string {
	switch r {
	case bundle.RebootPromptly:
		return "promptly: memory may have been corrupted before the patch was applied"
	case bundle.RebootRequired:
		return "required: hosts must boot another kernel; this one gets no later live patches"
	}
	return string(r)
}

// body adds the lists, one line for each item.
func (i inspection) body(t *cmdutil.Table) {
	m := i.Manifest
	list := func(name string, items []string) {
		for n, item := range items {
			if n > 0 {
				name = ""
			}
			t.Add(name, item)
		}
	}
	functions := make([]string, len(m.Functions))
	for n, f := range m.Functions {
		functions[n] = fmt.Sprintf("%s:%s,%d", f.Object, f.Name, f.Sympos)
	}
	list("replaces", functions)
	modules := make([]string, len(m.Modules))
	for n, of := range m.Modules {
		modules[n] = of.Name + ", build id " + of.BuildID
	}
	list("only for module", modules)
	listAuthor(m, list)
	list("switching", i.Passage.lines())
	list("objects", m.Evidence.Objects)
	list("differences", ledgerLines(m.Evidence.Ledger))
	list("proof", m.Evidence.Proof)
	list("boot test", describeAll(m.Evidence.BootTest))
	list("needs a reboot", m.Evidence.NextBoot)
	risks := make([]string, len(i.Risks))
	for n, r := range i.Risks {
		risks[n] = strings.TrimPrefix(r.Function+": ", ": ") + r.Why
	}
	list("risks", risks)
	list("notes", describeAll(m.Evidence.Notes))
	sources := make([]string, len(m.Sources))
	for n, s := range m.Sources {
		sources[n] = fmt.Sprintf("%s, sha256 %.16s, %s", s.Name, s.SHA256, humanize.Count(strings.Count(s.Diff, "\n"), "line"))
	}
	list("sources", sources)
}

// ledgerLines say what became of each difference that the diffs make.
func ledgerLines(differences []bundle.Difference) []string {
	out := make([]string, len(differences))
	for n, d := range differences {
		out[n] = fmt.Sprintf("%s: %s %s of %s", d.Fate, d.Kind, d.Name, d.Object)
		if d.Name == "" {
			out[n] = fmt.Sprintf("%s: %s %s", d.Fate, d.Kind, d.Object)
		}
		if len(d.Diffs) > 0 {
			out[n] += " (" + strings.Join(d.Diffs, ", ") + ")"
		}
		if d.Why != "" {
			out[n] += ": " + d.Why
		}
	}
	return out
}

// listAuthor lists what the patch's author says in the words of afloat-patch.h.
func listAuthor(m bundle.Manifest, list func(name string, items []string)) {
	callbacks := make([]string, len(m.Callbacks))
	for n, c := range m.Callbacks {
		callbacks[n] = fmt.Sprintf("%s of %s: %s (%s)", c.Kind, c.Object, c.Function, c.Source)
	}
	list("callbacks", callbacks)
	states := make([]string, len(m.States))
	for n, s := range m.States {
		states[n] = fmt.Sprintf("%#x, version %d", s.ID, s.Version)
	}
	list("states", states)
	waivers := make([]string, len(m.Waivers))
	for n, w := range m.Waivers {
		waivers[n] = strings.ReplaceAll(fmt.Sprintf("%s %s (%s): %s", w.Kind, w.Of, w.Source, w.Reason), " (): ", ": ")
	}
	list("waivers", waivers)
}
