package bundle

import (
	"slices"
	"strings"
)

// exportKind marks the ledger entry of an OldExport. It is not a manifest field,
// because released agents refuse a manifest with a field that they do not know.
const exportKind = "export"

// OldExport is an exported function whose signature the patch changes. The kernel's own callers
// use a patched copy, while out-of-tree modules keep calling the unpatched function.
type OldExport struct {
	Owner string // vmlinux or a module's name
	Name  string
}

// Difference returns the export's ledger entry.
func (e OldExport) Difference() Difference {
	return Difference{Object: e.Owner, Kind: exportKind, Name: e.Name, Fate: "left",
		Why: "the signature changed; out-of-tree modules keep calling the unpatched function"}
}

// OldExports returns the exports that the live patch leaves unpatched.
func (m Manifest) OldExports() []OldExport {
	var out []OldExport
	for _, d := range m.Evidence.Ledger {
		if d.Kind == exportKind {
			out = append(out, OldExport{d.Object, d.Name})
		}
	}
	return out
}

// CompleteFixes returns the CVEs that stay fixed while an out-of-tree module uses an old export.
// A CVE qualifies if a diff is named after it, and the exports are changed only by diffs for other CVEs.
func (m Manifest) CompleteFixes() []string {
	complete, exports := m.CVEs, m.OldExports()
	if len(exports) == 0 {
		return nil
	}
	for _, e := range exports {
		var partial []string
		for _, s := range m.Sources {
			if !strings.Contains(s.Diff, e.Name) {
				continue
			}
			named := slices.DeleteFunc(slices.Clone(m.CVEs), func(id string) bool { return !strings.Contains(s.Name, id) })
			if len(named) == 0 {
				return nil
			}
			partial = append(partial, named...)
		}
		complete = slices.DeleteFunc(slices.Clone(complete), func(id string) bool {
			hasDiff := slices.ContainsFunc(m.Sources, func(s Source) bool { return strings.Contains(s.Name, id) })
			return len(partial) == 0 || !hasDiff || slices.Contains(partial, id)
		})
	}
	return complete
}

// maxKeptDiffs limits the bytes of diffs that WithoutDetails keeps. Beyond it, no fix counts as complete.
const maxKeptDiffs = 64 << 10

// WithoutDetails omits the diffs and the ledger, except for what CompleteFixes reads.
func (m Manifest) WithoutDetails() Manifest {
	exports := m.OldExports()
	m.Sources, m.Evidence.Ledger = slices.Clone(m.Sources), nil
	for _, e := range exports {
		m.Evidence.Ledger = append(m.Evidence.Ledger, e.Difference())
	}
	kept := 0
	for i, s := range m.Sources {
		if !slices.ContainsFunc(exports, func(e OldExport) bool { return strings.Contains(s.Diff, e.Name) }) {
			m.Sources[i].Diff = ""
		}
		kept += len(m.Sources[i].Diff)
	}
	if kept > maxKeptDiffs {
		for i := range m.Sources {
			m.Sources[i].Diff = ""
		}
	}
	return m
}
