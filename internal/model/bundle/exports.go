package bundle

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
