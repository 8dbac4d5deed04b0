package exposure

import (
	"slices"

	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// maxKernels bounds the work for one set of CVE data, because hosts choose what they report.
const maxKernels = 256

// Kernels judges each kernel by the CVE data once. Its zero value is empty.
type Kernels struct {
	data *cve.Lookup
	open map[kernel.ID][]cve.Case
}

// Count returns the number of kernel CVEs to which a host is exposed, or -1 if that is unknown.
func (k *Kernels) Count(h *Host) (n int) {
	if h.KernelData == nil || h.Kernel.Release == "" {
		return -1
	}
	if k.data != h.KernelData {
		k.data, k.open = h.KernelData, map[kernel.ID][]cve.Case{}
	}
	cases, judged := k.open[h.Kernel]
	if !judged && len(k.open) == maxKernels {
		return -1
	}
	if !judged {
		cases = slices.Clone(k.data.Open(h.Kernel))
		k.open[h.Kernel] = cases
	}
	for i := range cases {
		_, live := slices.BinarySearch(h.Live, string(cases[i].Record.ID))
		if cases[i].Exposes(live, h.Shielded) {
			n++
		}
	}
	return n
}
