package server

import (
	"bytes"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/store"
)

// addUpdates gives the hosts facts, and one of 50 lists of up to 100 pending updates.
func (p *past) addUpdates() {
	facts := wire.Facts{OS: "debian", Release: "12", Arch: "amd64"}
	var digests []string
	for i, id := range p.ids {
		r := p.hosts[id]
		if i < 50 {
			r.Updates.List = &packages.List{Platform: facts.Platform(), Format: packages.Deb}
			for n := range 51 + i {
				u := packages.Update{Package: packages.Package{Name: fmt.Sprintf("package-%03d", n), Arch: "amd64", Version: "2"}, Installed: "1", Security: n%3 == 0}
				if u.Security {
					u.Advisories = []packages.Advisory{{ID: fmt.Sprint("TEST-", n), Severity: "high", CVEs: []string{fmt.Sprint("CVE-2098-", 1000+n)}}}
				}
				r.Updates.List.Updates = append(r.Updates.List.Updates, u)
			}
			digests = append(digests, r.Updates.List.Digest())
		}
		r.Facts, r.Updates.Digest = facts, digests[i%len(digests)]
	}
}

// addCVEs stores 10,000 kernel CVEs, of which every twentieth is open.
func (p *past) addCVEs() {
	d := &cve.Data{Date: time.Now(), Exploits: time.Now()}
	for n := range 10_000 {
		r := cve.Record{ID: cve.ID(fmt.Sprint("CVE-2099-", 10_000+n)), Title: "a made-up fault", Files: []string{"mm/mmap.c"},
			Vector: "CVSS:3.1/AV:L/AC:L/PR:L/UI:N/S:U/C:H/I:H/A:H", Spans: []cve.Span{"5.10:6.1.100:"}}
		if n%20 == 0 {
			r.Spans = []cve.Span{"5.10:6.1.300:"}
		}
		d.Records = append(d.Records, r)
	}
	var file bytes.Buffer
	p.check(d.Write(&file))
	p.check(p.s.store.SaveUpdateFile(p.b.Context(), store.KernelCVEs, file.Bytes()))
}
