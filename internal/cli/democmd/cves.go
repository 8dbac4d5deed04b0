package democmd

import (
	"crypto/ed25519"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// CVSS vectors, by the severity that they score.
const (
	critical = "CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:H/A:H"
	high     = "CVSS:3.1/AV:L/AC:L/PR:L/UI:N/S:U/C:H/I:H/A:H"
	medium   = "CVSS:3.1/AV:L/AC:L/PR:L/UI:N/S:U/C:N/I:N/A:H"
	low      = "CVSS:3.1/AV:L/AC:L/PR:L/UI:N/S:U/C:L/I:N/A:N"
)

// kernelCVE is a made-up vulnerability of the kernel.
type kernelCVE struct {
	day                    int // of its publication, before today
	id                     cve.ID
	title                  string
	file, module, function string
	vector                 string
	fixedIn                string // upstream's stable version
	exploited              bool
}

// kernelCVEs are sorted by day and by ID. Live patches are cumulative: each fixes the first few.
var kernelCVEs = []kernelCVE{
	{29, "CVE-2099-1001", "netfilter: nf_tables: fix use-after-free of a set element", "net/netfilter/nf_tables_api.c", "nf_tables", "nft_del_setelem", high, "6.1.192", true},
	{29, "CVE-2099-1002", "mm: fix a race between mremap and page faults", "mm/mremap.c", cve.Vmlinux, "move_vma", high, "6.1.192", false},
	{14, "CVE-2099-1003", "tcp: fix an overflow in SACK processing", "net/ipv4/tcp_input.c", cve.Vmlinux, "tcp_sacktag_walk", critical, "6.1.194", false},
	{2, "CVE-2099-1004", "af_unix: fix a double free in the garbage collector", "net/unix/garbage.c", cve.Vmlinux, "unix_gc", high, "6.1.197", true},
	{2, "CVE-2099-1005", "ovl: check credentials before copy-up", "fs/overlayfs/copy_up.c", "overlay", "ovl_copy_up_one", medium, "6.1.197", false},
	{1, "CVE-2099-1006", "sctp: validate the length of a chunk", "net/sctp/sm_statefuns.c", "sctp", "sctp_sf_do_asconf", high, "6.1.198", false},
	{1, "CVE-2099-1007", "xfs: do not leak padding to user space", "fs/xfs/xfs_ioctl.c", "xfs", "xfs_ioc_getbmap", low, "6.1.198", false},
}

const cveSource = "made up for the demo"

// cveData returns the first n CVEs, as they are known at a time.
func cveData(n int, now time.Time) *cve.Data {
	d := &cve.Data{Date: now, Exploits: now, Source: cveSource}
	files := map[string][]string{}
	for _, c := range kernelCVEs[:n] {
		r := cve.Record{ID: c.id, Title: c.title + " (made up)", Files: []string{c.file}, Vector: c.vector, Spans: []cve.Span{cve.Span("5.10:" + c.fixedIn + ":")}}
		if c.exploited {
			r.Exploited = now.Format(time.DateOnly)
		}
		d.Records, files[c.file] = append(d.Records, r), []string{c.module}
	}
	for _, o := range distros {
		for _, id := range o.kernels {
			d.AddKernel(&cve.Kernel{ID: id, Files: files, Ways: map[string]cve.Way{"sctp": cve.ByUser, "overlay": cve.ByNamespace, "nf_tables": cve.ByNamespace, "xfs": cve.ByRoot},
				Blockable: map[string][]string{"sctp": nil}})
		}
	}
	return d
}

// livePatch returns a bundle that fixes the first n CVEs. It has no code, and its key is thrown away.
func livePatch(name string, n int, k kernel.ID, now time.Time) ([]byte, error) {
	m := bundle.Manifest{Kind: bundle.KindLive, Name: name, Kernel: k, Module: "afloat_" + strings.ReplaceAll(name, "-", "_"), Replace: true, Created: now,
		Evidence: bundle.Evidence{Kit: "demo:" + k.Release, BootTest: []string{"simulated"}}}
	for _, c := range kernelCVEs[:n] {
		m.CVEs = append(m.CVEs, string(c.id))
		m.Functions = append(m.Functions, bundle.Function{Object: c.module, Name: c.function})
	}
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	return bundle.Seal(key, m, []byte("simulated"))
}
