package build

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/builder/elfdiff"
	"github.com/afloat-project/afloat/internal/builder/kbuild"
	"github.com/afloat-project/afloat/internal/builder/patch"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// explain gives what is said against patched code the places of the patched files, and
// the diffs that it is about.
func (b *builder) explain(err error) error {
	if b.applied == nil {
		return err
	}
	if refused, ok := errors.AsType[*elfdiff.RefusedError](err); ok {
		positions := b.compiler().Positions(b.applied.Files)
		for i := range refused.Refusals {
			r := &refused.Refusals[i]
			r.Source = positions.Of(r.Source)
			r.Diffs = b.responsible(*r)
		}
	}
	if broken, ok := errors.AsType[*kbuild.CompileError](err); ok && broken.Patched && len(b.Patches) > 1 {
		broken.Diffs = b.diffsOf(broken.Source)
	}
	return err
}

// responsible names the diffs that a refusal is about, where there are several: those that
// add the line; else those that change the definition; else those that touch the file, or
// a header by which the patch reaches it.
func (b *builder) responsible(r elfdiff.Refusal) []string {
	if len(b.Patches) < 2 {
		return nil
	}
	place := r.Source
	if place == "" {
		place, _, _ = strings.Cut(r.Symbol, ", ") // a refused file, or several
	}
	file, line, _ := strings.Cut(place, ":")
	for _, u := range b.units {
		if u.Object == file {
			file = u.Source
		}
	}
	touching := b.applied.By[file]
	for _, narrower := range [][]string{b.adding(file, line), b.changing(file, r.Symbol)} {
		if len(touching) > 1 && len(narrower) > 0 {
			return unique(narrower)
		}
	}
	if all := b.diffsOf(file); len(all) > 0 && len(touching) == 0 {
		return all
	}
	if len(touching) == 0 && len(r.Diffs) > 0 {
		return r.Diffs
	}
	return unique(slices.Clone(touching))
}

// adding names the diffs of a file that add the text of one of its lines.
func (b *builder) adding(file, line string) []string {
	lines := strings.Split(string(b.applied.Files[file]), "\n")
	n, err := strconv.Atoi(line)
	if err != nil || n < 1 || n > len(lines) || len(strings.TrimSpace(lines[n-1])) < 4 {
		return nil // a brace is anybody's
	}
	var names []string
	for _, in := range b.Patches {
		if slices.Contains(b.applied.By[file], in.Name) && strings.Contains(string(in.Text), "\n+"+lines[n-1]+"\n") {
			names = append(names, in.Name)
		}
	}
	return names
}

// changing names the diffs that change the definition of a function or type.
func (b *builder) changing(file, symbol string) []string {
	var names []string
	for _, v := range b.versions(file) {
		if !bytes.Equal(definition(v.before, symbol), definition(v.after, symbol)) {
			names = append(names, v.by)
		}
	}
	return names
}

// version is what one diff makes of a file.
type version struct {
	by            string
	before, after []byte
}

// versions lists what each diff that touches a file makes of it.
func (b *builder) versions(file string) []version {
	root, err := os.OpenRoot(b.Kit.Source())
	if err != nil {
		return nil
	}
	defer root.Close()
	var out []version
	now := map[string][]byte{}
	read := func(name string) ([]byte, error) {
		if text, touched := now[name]; !touched {
			return root.ReadFile(name)
		} else if text != nil {
			return text, nil
		}
		return nil, fs.ErrNotExist
	}
	for _, in := range b.Patches {
		p, err := patch.Parse(in.Name, in.Text)
		if err != nil {
			return nil
		}
		before, _ := read(file) // a new file has no text before
		result, err := patch.Apply(read, p)
		if err != nil {
			return nil // all of them were applied before
		}
		maps.Copy(now, result.Files)
		if after, touched := result.Files[file]; touched {
			out = append(out, version{in.Name, before, after})
		}
	}
	return out
}

// definition is the text of a function or type in the kernel's style: it begins and ends
// in the first column. A symbol is "f", "f.isra.0", "struct s" or "variable v".
func definition(file []byte, symbol string) []byte {
	kind, name, two := strings.Cut(symbol, " ")
	if !two {
		name, _, _ = strings.Cut(symbol, ".")
	}
	name = regexp.QuoteMeta(name)
	pattern := `(?m)^[A-Za-z_][^;\n]*\b` + name + `\([^;{]*\{$|^` + name + `\([^;{]*\{$`
	switch kind {
	case "struct", "union", "enum":
		pattern = `(?m)^(?:typedef )?` + kind + ` ` + name + `\b[^;\n]*\{$`
	case "variable":
		pattern = `(?m)^[A-Za-z_][^(){}\n]*\b` + name + `\b[^(){}\n]*[;{]$`
	}
	begin := regexp.MustCompile(pattern).FindIndex(file)
	if begin == nil {
		return nil
	}
	if file[begin[1]-1] == ';' {
		return file[begin[0]:begin[1]]
	}
	text, _, _ := bytes.Cut(file[begin[0]:], []byte("\n}"))
	return text
}

// diffsOf names the diffs of all files by which the patch reaches a source.
func (b *builder) diffsOf(source string) []string {
	names := slices.Clone(b.applied.By[source])
	if b.reach != nil {
		for _, file := range b.reach.Through(source) {
			names = append(names, b.applied.By[file]...)
		}
	}
	return unique(names)
}

func unique(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}

// nameApart gives diffs of the same name different ones: series of patches often begin
// with a 0001-something.
func (o *Options) nameApart() {
	taken := map[string]bool{}
	for _, in := range o.Patches {
		taken[in.Name] = true
	}
	o.Patches = slices.Clone(o.Patches)
	seen := map[string]bool{}
	for i, in := range o.Patches {
		name := in.Name
		for n := 2; seen[in.Name] && taken[name]; n++ {
			name = fmt.Sprintf("%s (%d)", in.Name, n)
		}
		seen[in.Name], taken[name], o.Patches[i].Name = true, true, name
	}
}

// WaiverLeftOut is the kind of waiver for a diff that a build went on without.
const WaiverLeftOut = "leave out"

// LeftOut is a diff that a build went on without.
type LeftOut struct {
	Diff string
	Why  string
	// unsure: another diff may be to blame.
	unsure bool
}

// makeWithout builds without the diffs that stand in the way, each as a whole. What an
// earlier bundle brought stays: hosts have it already. A diff that was left out although
// another may have been to blame, or because it conflicted with one that went later, is
// tried again at the end.
func (o Options) makeWithout(try func(Options) (*Draft, error)) (*Draft, error) {
	all := o.Patches
	var left []LeftOut
	draft, err := try(o)
	for err != nil {
		bad := o.blamed(err)
		if sure := slices.DeleteFunc(slices.Clone(bad), func(l LeftOut) bool { return l.unsure }); len(sure) > 0 {
			bad = sure
		}
		if o.Patches = without(all, slices.Concat(left, bad)); len(bad) == 0 || len(o.Patches) == 0 {
			o.reportSkips(left)
			return nil, err
		}
		left = append(left, bad...)
		o.Progress("building again without " + humanize.Count(len(all)-len(o.Patches), "diff"))
		draft, err = try(o)
	}
	if draft, left, err = o.retry(try, all, left, draft); err != nil {
		return nil, err
	}
	if o.Patches = without(all, left); len(left) > 0 {
		draft.leave(o, left, all)
	}
	if !o.ReportsSkips {
		o.reportSkips(left)
	}
	return draft, nil
}

func (o Options) reportSkips(left []LeftOut) {
	for _, l := range left {
		o.Progress("skipping " + l.Diff + ": " + l.Why)
	}
}

// retry builds once more with each diff that may have been left out for another's fault. It
// returns the fullest draft, and what is still left out of it.
func (o Options) retry(try func(Options) (*Draft, error), all []Input, left []LeftOut, draft *Draft) (*Draft, []LeftOut, error) {
	for _, in := range all {
		at := slices.IndexFunc(left, func(l LeftOut) bool { return l.Diff == in.Name && l.unsure })
		if at < 0 {
			continue
		}
		fewer := slices.Delete(slices.Clone(left), at, at+1)
		o.Patches = without(all, fewer)
		o.Progress("retrying with " + in.Name)
		more, err := try(o)
		if err == nil {
			draft, left = more, fewer
			continue
		}
		bad := o.blamed(err)
		if len(bad) == 0 {
			return nil, nil, err
		}
		if now := slices.IndexFunc(bad, func(l LeftOut) bool { return l.Diff == in.Name }); now >= 0 {
			left[at].Why = bad[now].Why
		}
	}
	return draft, left, nil
}

// without lists the diffs that are not left out.
func without(all []Input, left []LeftOut) []Input {
	return slices.DeleteFunc(slices.Clone(all), func(in Input) bool {
		return slices.ContainsFunc(left, func(l LeftOut) bool { return l.Diff == in.Name })
	})
}

// blamed names the diffs that an error is about. Of several that one refusal may be about
// it is the last, which may need the others.
func (o *Options) blamed(err error) []LeftOut {
	var out []LeftOut
	blame := func(names []string, l LeftOut) {
		own := o.Patches
		if o.On != nil {
			own = own[min(len(own), len(o.On.Manifest.Sources)):]
		}
		own = slices.DeleteFunc(slices.Clone(own), func(in Input) bool { return !slices.Contains(names, in.Name) })
		if len(own) == 0 {
			return
		}
		l.Diff, l.unsure = own[len(own)-1].Name, l.unsure || len(own) > 1
		if !slices.ContainsFunc(out, func(other LeftOut) bool { return other.Diff == l.Diff }) {
			out = append(out, l)
		}
	}
	if refused, ok := errors.AsType[*elfdiff.RefusedError](err); ok {
		for _, r := range refused.Refusals {
			if o.KeepGoing || r.Class == ClassStuck {
				blame(r.Diffs, LeftOut{Why: r.String()})
			}
		}
	} else if !o.KeepGoing {
		return nil
	} else if conflict, ok := errors.AsType[*patch.ConflictError](err); ok {
		blame([]string{conflict.Patch}, LeftOut{Why: err.Error(), unsure: true})
	} else if broken, ok := errors.AsType[*kbuild.CompileError](err); ok {
		blame(broken.Diffs, LeftOut{Why: "compile error: " + broken.First()})
	}
	return out
}

// leave says in the manifest what was left out, and claims no CVE any more that such a
// diff names: what is left may be a part of its fix.
func (d *Draft) leave(o Options, left []LeftOut, all []Input) {
	for _, l := range left {
		d.Manifest.Waivers = append(d.Manifest.Waivers, bundle.Waiver{Kind: WaiverLeftOut, Of: l.Diff, Reason: l.Why})
	}
	d.Manifest.CVEs = slices.DeleteFunc(slices.Clone(d.Manifest.CVEs), func(cve string) bool {
		gone := func(in Input) bool {
			return strings.Contains(string(in.Text), cve) && slices.ContainsFunc(left, func(l LeftOut) bool { return l.Diff == in.Name })
		}
		if o.On != nil && slices.Contains(o.On.Manifest.CVEs, cve) || !slices.ContainsFunc(all, gone) {
			return false
		}
		d.Manifest.Evidence.Notes = append(d.Manifest.Evidence.Notes, cve+" is not listed as fixed: a diff that mentions it was left out")
		return true
	})
}
