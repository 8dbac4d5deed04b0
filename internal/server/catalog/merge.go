package catalog

import (
	"maps"
	"slices"

	"github.com/afloat-project/afloat/internal/model/cve"
)

// maxKernels is the number of kernels whose details merged CVE data keeps, unless the feed has more.
const maxKernels = 256

// mergeCVEs combines the server's CVE data with a feed's, and changes neither. The newer data
// decides about each CVE. A CVE that it lacks counts as rejected, unless it lacks so many that it
// must be incomplete: an unknown CVE would look fixed.
func mergeCVEs(current, incoming *cve.Data) *cve.Data {
	newer, older := incoming, current
	if incoming.Date.Before(current.Date) {
		newer, older = current, incoming
	}
	out := *newer
	out.Records, out.Unrecorded, out.Kernels = slices.Clone(newer.Records), maps.Clone(newer.Unrecorded), slices.Clone(current.Kernels)
	lacking := slices.DeleteFunc(slices.Clone(older.Records), func(r cve.Record) bool { _, found := newer.Find(r.ID); return found })
	if len(lacking)*50 > len(older.Records) { // the 2% of cve.Data.Loses
		out.Records = append(out.Records, lacking...)
		out.Sort()
	}
	out.Inherit(older)
	for _, k := range incoming.Kernels {
		out.AddKernel(k)
	}
	out.Kernels = out.Kernels[max(0, len(out.Kernels)-max(maxKernels, len(incoming.Kernels))):]
	return &out
}
