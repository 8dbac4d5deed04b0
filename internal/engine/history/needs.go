package history

import (
	"cmp"
	"slices"
	"strings"
	"unique"

	"github.com/afloat-project/afloat/internal/base/humanize"
)

// Severity rates a fix. The values are stored.
type Severity uint8

// The severities, the most severe first.
const (
	Critical Severity = iota
	High
	Medium
	Low
	Unrated
	// Severities is their number.
	Severities = int(Unrated) + 1
)

var severityNames = [Severities]string{"critical", "high", "medium", "low", "unrated"}

func (s Severity) String() string { return severityNames[s] }

// SeverityOf returns the severity with a name, or Unrated.
func SeverityOf(name string) Severity {
	if i := slices.Index(severityNames[:], name); i >= 0 {
		return Severity(i)
	}
	return Unrated
}

// Fix is something that a host needs.
type Fix struct {
	// Subject is a source package, a CVE or a live patch.
	Subject string
	// Advisory is that of a package's update, if known.
	Advisory string
	Severity Severity
	Package  bool
	// Runs is the version that the host has, if neither a CVE nor an advisory identifies the fix.
	// It tells a reverted update from the next one.
	Runs string
}

// ofKernel reports whether the fix is an update of the kernel's packages.
func (f Fix) ofKernel() bool {
	return f.Package && (strings.HasPrefix(f.Subject, "linux") || strings.HasPrefix(f.Subject, "kernel"))
}

// Name returns the fix as people read it.
func (f Fix) Name() string { return strings.TrimSpace(f.Subject + " " + f.Advisory) }

// Needs is a set of fixes. Equal sets are equal values and share their memory. The zero value is empty.
type Needs struct{ text unique.Handle[string] }

var separators = strings.NewReplacer("\t", " ", "\n", " ")

// NewNeeds returns the set of fixes.
func NewNeeds(fixes ...Fix) Needs {
	lines := make([]string, len(fixes))
	for i, f := range fixes {
		source := "live"
		if f.Package {
			source = "package"
		}
		if f.Runs != "" {
			source += "\t" + separators.Replace(f.Runs)
		}
		lines[i] = separators.Replace(f.Subject) + "\t" + separators.Replace(f.Advisory) + "\t" + f.Severity.String() + "\t" + source + "\n"
	}
	slices.Sort(lines)
	return needsFrom(strings.Join(slices.Compact(lines), ""))
}

func needsFrom(text string) Needs {
	if text == "" {
		return Needs{}
	}
	return Needs{unique.Make(text)}
}

func (n Needs) lines() string {
	if n == (Needs{}) {
		return ""
	}
	return n.text.Value()
}

// Fixes lists the set by subject.
func (n Needs) Fixes() (fixes []Fix) {
	for line := range strings.Lines(n.lines()) {
		subject, rest, _ := strings.Cut(line, "\t")
		advisory, rest, _ := strings.Cut(rest, "\t")
		severity, rest, _ := strings.Cut(rest, "\t")
		source, runs, _ := strings.Cut(strings.TrimSuffix(rest, "\n"), "\t")
		fixes = append(fixes, Fix{Subject: subject, Advisory: advisory, Severity: SeverityOf(severity), Package: source == "package", Runs: runs})
	}
	return fixes
}

// part is a set of fixes of one severity.
type part struct {
	fixes    Needs
	severity Severity
	count    int
	first    string // name
	names    string // as in Interval
	// live is set if no fix is a package's, and kernel if all are the kernel's packages'.
	live, kernel bool
}

func partOf(fixes []Fix) *part {
	if len(fixes) == 0 {
		return nil
	}
	n := NewNeeds(fixes...)
	fixes = n.Fixes()
	p := &part{fixes: n, severity: fixes[0].Severity, count: len(fixes), live: true, kernel: true}
	var names []string
	size := 0
	for _, f := range fixes {
		if p.live, p.kernel = p.live && !f.Package, p.kernel && f.ofKernel(); len(names) < MaxNames && size < maxNamesBytes {
			name := humanize.Truncate(f.Name(), maxNote)
			names, size = append(names, name), size+len(name)
		}
	}
	p.first, p.names = names[0], strings.Join(names, "\n")
	return p
}

// bySeverity also separates live patches, kernels and other packages, because each is reverted in its own way.
func bySeverity(fixes []Fix) (parts []*part) {
	var each [3 * Severities][]Fix
	for _, f := range fixes {
		i := 3 * int(f.Severity)
		if f.ofKernel() {
			i += 2
		} else if f.Package {
			i++
		}
		each[i] = append(each[i], f)
	}
	for _, same := range each {
		if p := partOf(same); p != nil {
			parts = append(parts, p)
		}
	}
	return parts
}

// batch is fixes that a host began to need at the same time. See Interval for since and from.
type batch struct {
	*part
	since, from int64
}

func (b batch) interval(member int, kind Kind, until int64) Interval {
	return Interval{Member: member, Kind: kind, Severity: b.severity, From: b.from, Until: until, Since: b.since, Count: b.count, Note: b.first, Names: b.names}
}

// change is the step from one set of needs to another. All hosts that take the step share it.
//
// If a subject loses fixes and gains others in one step, it was rated anew, for example by newer
// advisory data. The gained fixes then inherit the age of the lost ones.
type change struct {
	gone   map[Fix]bool
	heirs  map[string][]Fix // by subject
	fresh  []*part
	splits map[Needs]split
}

// split is what a change makes of one batch. Empty parts are nil.
type split struct {
	kept, gone, rerated *part
	subjects            []string // of rerated
	heirs               []*part
}

func newChange(from, to Needs) *change {
	c := &change{gone: map[Fix]bool{}, heirs: map[string][]Fix{}, splits: map[Needs]split{}}
	for _, f := range from.Fixes() {
		c.gone[f] = true
	}
	var added, fresh []Fix
	for _, f := range to.Fixes() {
		if !c.gone[f] {
			added = append(added, f)
		}
		delete(c.gone, f)
	}
	lost := map[string]bool{}
	for f := range c.gone {
		lost[f.Subject] = true
	}
	for _, f := range added {
		if lost[f.Subject] {
			c.heirs[f.Subject] = append(c.heirs[f.Subject], f)
		} else {
			fresh = append(fresh, f)
		}
	}
	c.fresh = bySeverity(fresh)
	return c
}

func (c *change) split(p *part) split {
	if len(c.gone) == 0 {
		return split{kept: p}
	}
	s, known := c.splits[p.fixes]
	if known {
		return s
	}
	var kept, gone, rerated []Fix
	var subjects []string
	for _, f := range p.fixes.Fixes() {
		switch {
		case !c.gone[f]:
			kept = append(kept, f)
		case c.heirs[f.Subject] == nil:
			gone = append(gone, f)
		default:
			rerated, subjects = append(rerated, f), append(subjects, f.Subject)
		}
	}
	subjects = slices.Compact(subjects)
	s = split{partOf(kept), partOf(gone), partOf(rerated), subjects, c.heirsOf(subjects)}
	c.splits[p.fixes] = s
	return s
}

func (c *change) heirsOf(subjects []string) []*part {
	var fixes []Fix
	for _, subject := range subjects {
		fixes = append(fixes, c.heirs[subject]...)
	}
	return bySeverity(fixes)
}

// inherit returns the heirs of a batch. Those that an older batch has taken are left out.
func (c *change) inherit(s split, taken map[string]bool) []*part {
	mine := slices.DeleteFunc(slices.Clone(s.subjects), func(subject string) bool { return taken[subject] })
	for _, subject := range mine {
		taken[subject] = true
	}
	if len(mine) == len(s.subjects) {
		return s.heirs
	}
	return c.heirsOf(mine)
}

// memo keeps results that hosts share. It empties itself when it is full. The zero value is empty.
type memo[K comparable, V any] struct {
	results map[K]V
	bytes   int
}

// put adds a result that was made from sets of fixes.
func (m *memo[K, V]) put(key K, result V, from ...Needs) {
	const maxBytes, perResult = 16 << 20, 512
	if m.results == nil || m.bytes > maxBytes {
		*m = memo[K, V]{results: map[K]V{}}
	}
	m.results[key], m.bytes = result, m.bytes+perResult
	for _, n := range from {
		m.bytes += len(n.lines())
	}
}

// need makes next the member's needs. Fixes that are gone end as intervals of the given kind.
func (r *Recorder) need(slot int, m *Member, next Needs, kind Kind, known dates) {
	step := [2]Needs{m.needs, next}
	if r.changes.results[step] == nil {
		r.changes.put(step, newChange(m.needs, next), m.needs, next)
	}
	c, taken := r.changes.results[step], map[string]bool{}
	var batches []batch
	var ended []Interval
	var receipts []receipt
	for _, b := range m.batches {
		end := func(p *part, kind Kind) { ended = append(ended, batch{p, b.since, b.from}.interval(slot, kind, r.now)) }
		s := c.split(b.part)
		if s.kept != nil {
			batches = append(batches, batch{s.kept, b.since, b.from})
		}
		for _, p := range c.inherit(s, taken) {
			heirs, superseded := known.redate(batch{p, b.since, r.now}, s.rerated)
			batches = append(batches, heirs...)
			if superseded != nil { // an undo restores their age
				receipts = append(receipts, receipt{superseded, uint32(b.since), uint32(b.from), uint32(r.now), withdrawn})
			}
		}
		gone, regained := r.separate(m, s.gone)
		if gone != nil && kind == Patched && gone.live && b.since >= known.ran {
			gone, regained = nil, append(regained, gone)
		}
		if gone != nil {
			end(gone, kind)
			receipts = append(receipts, receipt{gone, uint32(b.since), uint32(b.from), uint32(r.now), int32(slot)})
			if kind != Patched {
				receipts[len(receipts)-1].slot = withdrawn
			}
		}
		for _, p := range append(regained, s.rerated) {
			if p != nil {
				end(p, Needed)
			}
		}
	}
	for _, p := range c.fresh {
		batches = append(batches, batch{p, r.now, r.now})
	}
	m.needs, m.batches = next, batches
	r.endNeeds(m, ended)
	if len(c.fresh) > 0 || len(c.heirs) > 0 {
		r.reopen(m)
	}
	m.keep(receipts)
}

// endNeeds records fixes that end together. The oldest of each severity stands for the younger ones.
// Those that were overdue also get an interval with their names, for the list of overdue fixes.
func (r *Recorder) endNeeds(m *Member, ended []Interval) {
	slices.SortFunc(ended, func(a, b Interval) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Severity, b.Severity), cmp.Compare(a.Since, b.Since), cmp.Compare(a.Note, b.Note))
	})
	for i, iv := range ended {
		if ended[i].Names = ""; iv.Until-iv.Since > int64(Deadline(iv.Severity).Seconds()) {
			iv.Kind = Needed
			r.add(m, iv)
		}
	}
	for len(ended) > 0 {
		oldest := ended[0]
		for ended = ended[1:]; len(ended) > 0 && ended[0].Kind == oldest.Kind && ended[0].Severity == oldest.Severity; ended = ended[1:] {
			oldest.Count += ended[0].Count
			if younger := ended[0]; younger.From < oldest.From { // it counted under this severity before the oldest did
				younger.Kind, younger.Until = Needed, oldest.From
				r.add(m, younger)
			}
		}
		r.add(m, oldest)
	}
}
