package cve

import (
	"io"
	"slices"

	"github.com/afloat-project/afloat/internal/model/kernel"
)

// Backport is a patch in the series of a distribution's source package.
type Backport struct {
	Title string `json:"title"`
	// Commit is the hash that its header gives as the origin, or "".
	Commit string `json:"commit,omitempty"`
}

// AddBackports adds what the changelog and the patches of a kernel's package say about its CVEs.
// It keeps what is known about other packages of the series.
func (d *Data) AddBackports(k kernel.ID, changelog io.Reader, patches []Backport) error {
	v, pkg, _ := Upstream(k)
	if pkg == "" {
		return nil
	}
	parsed, err := d.ParseChangelog(changelog)
	if err != nil {
		return err
	}
	merged := &Series{Series: v.Series().String(), Changes: map[ID][]string{}}
	for _, s := range slices.Concat(d.Series, parsed) {
		if s.Series != merged.Series {
			continue
		}
		for id, changes := range s.Changes {
			merged.put(id, changes...)
		}
	}
	patches = inEffect(patches)
	for _, r := range d.Records {
		if at := merged.correct(r.ID, pkg, r.In(v)); at.Had && at.Open && r.fixedBy(patches, v) {
			merged.put(r.ID, "+"+pkg)
		}
	}
	d.AddSeries([]*Series{merged})
	return nil
}

// inEffect returns the patches that no later one reverts, each with its TitleKey as the title.
func inEffect(series []Backport) (kept []Backport) {
	for _, p := range series {
		p.Title = TitleKey(p.Title)
		kept = append(slices.DeleteFunc(kept, func(earlier Backport) bool { return p.Title == `revert "`+earlier.Title+`"` }), p)
	}
	return kept
}

// put replaces what is known about a CVE in the packages of some changes. One package may have several, in their order.
func (s *Series) put(id ID, changes ...string) {
	kept := slices.DeleteFunc(s.Changes[id], func(old string) bool {
		return slices.ContainsFunc(changes, func(change string) bool { return change[1:] == old[1:] })
	})
	s.Changes[id] = slices.Concat(kept, changes)
	slices.SortStableFunc(s.Changes[id], func(a, b string) int { return comparePackage(a[1:], b[1:]) })
}

// fixedBy reports whether the result of inEffect has each commit of the fix that an upstream version lacks.
// One of those may be recognised by its title, because a patch often names the mainline commit or none.
func (r Record) fixedBy(patches []Backport, v Version) bool {
	lacks, title := r.Lacks(v), TitleKey(r.Title)
	missing, byTitle := slices.Clone(lacks), false
	for _, p := range patches {
		if slices.Contains(lacks, p.Commit) {
			missing = slices.DeleteFunc(missing, func(commit string) bool { return commit == p.Commit })
		} else if title != "" && p.Title == title {
			byTitle = true
		}
	}
	if byTitle {
		return len(missing) <= 1
	}
	return len(lacks) > 0 && len(missing) == 0
}
