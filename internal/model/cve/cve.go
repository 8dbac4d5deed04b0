// Package cve turns what the kernel's CVE authority publishes, what exact kernels are made
// of and what hosts run into answers: which faults are theirs, and how near each of them is.
// It reads and fetches nothing: package advisory does.
//
// What is not known never makes a host safe: a CVE counts as running until the data show
// that it does not.
package cve

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/nearest"
)

// ID is CVE-2026-46333.
type ID string

var idPattern = lazy.Regexp(`^CVE-[0-9]{4}-[0-9]{4,10}$`)

// ParseID refuses what is no CVE's id.
func ParseID(s string) (ID, error) {
	id := strings.ToUpper(strings.TrimSpace(s))
	if plain := nearest.Hyphens(id); plain != id && idPattern().MatchString(plain) {
		return "", fmt.Errorf("invalid CVE ID %q: it has dashes in place of hyphens; %s", s, nearest.Hint(plain))
	}
	if !idPattern().MatchString(id) {
		return "", fmt.Errorf("invalid CVE ID %q: expected the form CVE-2026-46333", s)
	}
	return ID(id), nil
}

// compareID orders by year and number: CVE-2026-9999 comes before CVE-2026-10000.
func compareID(a, b ID) int {
	if len(a) != len(b) && a[:min(8, len(a))] == b[:min(8, len(b))] {
		return len(a) - len(b)
	}
	return strings.Compare(string(a), string(b))
}

// Record is one published CVE of the kernel.
type Record struct {
	ID    ID     `json:"id"`
	Title string `json:"t"` // of the commit that fixes it
	// Files that the fix changes, by their paths in the newest kernel.
	Files []string `json:"f,omitempty"`
	// Spans say in which versions the fault is.
	Spans []Span `json:"d,omitempty"`
	// Vector is how it can be attacked (CVSS 3.1), "" where nobody has said so.
	Vector string `json:"v,omitempty"`
	// Exploited since that day, by CISA's list; "" if it is not on it.
	Exploited string `json:"x,omitempty"`
}

// Data is everything that is known of CVEs and kernels.
type Data struct {
	// Date of the newest thing that its source knew: how old the answers are.
	Date time.Time `json:"date"`
	// Source in words: where it came from.
	Source string `json:"source"`
	// Exploits is the date of the list of exploited CVEs; zero where there was none.
	Exploits time.Time `json:"exploits,omitzero"`
	// Unrecorded are the kernel's entries of that list that have no record, each with the day it was added.
	Unrecorded map[ID]string `json:"unrecorded,omitempty"`
	// ExploitedIDs are all entries of that list, of any software.
	ExploitedIDs []ID `json:"exploited_ids,omitempty"`
	// Records by ID, sorted.
	Records []Record `json:"-"`
	// Kernels are those whose code is known.
	Kernels []*Kernel `json:"-"`
	// Series are what distributions say that they mended by themselves.
	Series []*Series `json:"-"`
}

// StaleAfter is the age from which answers say that they are old: a week brings some 140 CVEs.
const StaleAfter = 7 * 24 * time.Hour

// Stale says that the data are older than that.
func (d *Data) Stale(now time.Time) bool { return now.Sub(d.Date) > StaleAfter }

// Dated says in words of when the data are.
func (d *Data) Dated(now time.Time) string {
	text := "CVE data of " + humanize.Date(d.Date.UTC())
	if d.Stale(now) {
		text += fmt.Sprintf(", %d days old: newer CVEs are missing", int(now.Sub(d.Date).Hours()/24))
	}
	return text
}

// Find returns the record of a CVE.
func (d *Data) Find(id ID) (Record, bool) {
	at, ok := slices.BinarySearchFunc(d.Records, id, func(r Record, id ID) int { return compareID(r.ID, id) })
	if !ok {
		return Record{}, false
	}
	return d.Records[at], true
}

// KernelOf returns what is known of an exact kernel, by its build id; nil for nothing.
func (d *Data) KernelOf(buildID string) *Kernel {
	for _, k := range d.Kernels {
		if k.ID.BuildID == buildID && buildID != "" {
			return k
		}
	}
	return nil
}

// Paths are all files that records name, each once, sorted.
func (d *Data) Paths() []string {
	seen := map[string]bool{}
	var out []string
	for _, r := range d.Records {
		for _, f := range r.Files {
			if !seen[f] {
				seen[f] = true
				out = append(out, f)
			}
		}
	}
	slices.Sort(out)
	return out
}

// AddKernel takes what is known of a kernel in place of what was.
func (d *Data) AddKernel(k *Kernel) {
	d.Kernels = append(slices.DeleteFunc(d.Kernels, func(old *Kernel) bool { return old.ID.BuildID == k.ID.BuildID }), k)
}

// AddSeries takes what a changelog says in place of what an earlier one said of the same series.
func (d *Data) AddSeries(all []*Series) {
	for _, s := range all {
		d.Series = append(slices.DeleteFunc(d.Series, func(old *Series) bool { return old.Series == s.Series }), s)
	}
}

// Loses says what would be lost if the data took the place of others, nil for nothing: a CVE that
// is not known any more looks fixed. A few records are withdrawn all the time.
func (d *Data) Loses(old *Data) error {
	switch {
	case old == nil:
	case d.Date.Before(old.Date):
		return fmt.Errorf("the new data (%s) is older than the current data (%s)", humanize.Date(d.Date), humanize.Date(old.Date))
	case len(d.Records)*100 < len(old.Records)*98:
		return fmt.Errorf("the new data has fewer CVEs (%d) than the current data (%d)", len(d.Records), len(old.Records))
	}
	return nil
}

// Inherit takes over from the data before them what changelogs have said of other series, and which
// CVEs are exploited. Not the date of that list: it may have named CVEs that had no record then.
func (d *Data) Inherit(old *Data) {
	own := d.Series
	d.Series = slices.Clone(old.Series)
	d.AddSeries(own)
	for i, r := range d.Records {
		was, _ := old.Find(r.ID)
		d.Records[i].Exploited = cmp.Or(r.Exploited, was.Exploited, old.Unrecorded[r.ID])
	}
	for id, since := range old.Unrecorded {
		d.noteUnrecorded(id, since)
	}
}

// exploitsLast is for how long a list of exploited CVEs is good enough for a verdict.
const exploitsLast = 30 * 24 * time.Hour

// Doubt says why the data cannot show that a host has no CVE of some kind, "" if they can.
func (d *Data) Doubt(now time.Time) string {
	switch {
	case d.Stale(now):
		return d.Dated(now)
	case len(d.Records) == 0 || d.Date.After(now.Add(24*time.Hour)):
		return d.Dated(now) + " is empty or dated in the future"
	case d.Exploits.IsZero():
		return "the list of exploited CVEs is missing"
	case now.Sub(d.Exploits).Abs() > exploitsLast:
		return "the list of exploited CVEs is not current (limit: 30 days): it is dated " + humanize.Date(d.Exploits)
	}
	return ""
}
