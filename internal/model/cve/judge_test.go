package cve

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/kernel"
)

const someCommit = "4709234fd1b95136ceb789f639b1e7ea5de1b181"

var debian = kernel.ID{Release: "6.1.0-47-amd64", Version: "#1 SMP PREEMPT_DYNAMIC Debian 6.1.170-3 (2026-05-08)", BuildID: "aa"}

// fleet is data about one kernel and a CVE of each kind.
func sample() *Data {
	open := []Span{"5.0:6.1.180:" + someCommit}
	d := &Data{Date: time.Date(2026, 8, 21, 0, 0, 0, 0, time.UTC), Source: "a test", Records: []Record{
		{ID: "CVE-2026-0001", Title: "core: fix it", Files: []string{"kernel/fork.c"}, Spans: open},
		{ID: "CVE-2026-0002", Title: "ksmbd: fix it", Files: []string{"fs/smb/server/smb2pdu.c"}, Spans: open},
		{ID: "CVE-2026-0003", Title: "arm: fix it", Files: []string{"arch/arm64/kernel/traps.c"}, Spans: open},
		{ID: "CVE-2026-0004", Title: "off: fix it", Files: []string{"drivers/off.c", "Documentation/off.rst"}, Spans: open},
		{ID: "CVE-2026-0005", Title: "new: fix it", Files: []string{"net/new.c"}, Spans: open},
		{ID: "CVE-2026-0006", Title: "old: fix it", Files: []string{"kernel/fork.c"}, Spans: []Span{"5.0:6.1.100:" + someCommit}},
		{ID: "CVE-2026-0007", Title: "nft: fix it", Files: []string{"net/netfilter/nft_x.c"}, Spans: open},
		{ID: "CVE-2026-0008", Title: "nic: fix it", Files: []string{"drivers/nic.c"}, Spans: open},
		{ID: "CVE-2026-0009", Title: "later: fix it", Files: []string{"kernel/fork.c"}, Spans: []Span{"6.5:6.6.3:" + someCommit}},
		{ID: "CVE-2026-0010", Title: "kbuild: fix it", Files: []string{"init/Kconfig"}, Spans: open},
		{ID: "CVE-2026-0011", Title: "both: fix it", Files: []string{"drivers/nic.c", "net/netfilter/nft_x.c"}, Spans: open},
		{ID: "CVE-2026-0012", Title: "split: fix it", Files: []string{"drivers/nic.c", "drivers/nic_new.c"}, Spans: open},
	}, Kernels: []*Kernel{{ID: debian,
		Files: map[string][]string{"kernel/fork.c": {Vmlinux}, "fs/ksmbd/smb2pdu.c": {"ksmbd"}, "drivers/off.c": nil,
			"net/netfilter/nft_x.c": {"nft_x"}, "drivers/nic.c": {"nic"}},
		Ways: map[string]Way{"ksmbd": ByUser, "nft_x": ByNamespace, "nic": ByRoot},
	}}}
	d.Sort()
	return d
}

func TestAnswers(t *testing.T) {
	loaded := func(names ...string) map[string]bool {
		out := map[string]bool{}
		for _, n := range names {
			out[n] = true
		}
		return out
	}
	tests := []struct {
		cve  ID
		host Host
		want Answer
	}{
		{"CVE-2026-0001", Host{Modules: loaded()}, Answer{Class: Runs}},
		{"CVE-2026-0001", Host{Live: map[ID]bool{"CVE-2026-0001": true}}, Answer{Class: FixedLive}},
		{"CVE-2026-0002", Host{Modules: loaded()}, Answer{Class: NotLoaded, Way: ByUser}},
		{"CVE-2026-0002", Host{Modules: loaded(), Blocked: []string{"ksmbd"}}, Answer{Class: NotLoaded, Way: ByRoot, Blocked: true}},
		{"CVE-2026-0002", Host{Modules: loaded("ksmbd"), Blocked: []string{"ksmbd"}}, Answer{Class: Runs}},
		{"CVE-2026-0002", Host{}, Answer{Class: Runs, Assumed: "the host has not said which modules are loaded"}},
		{"CVE-2026-0003", Host{}, Answer{Class: NotCompiled}},
		{"CVE-2026-0004", Host{}, Answer{Class: NotCompiled}},
		{"CVE-2026-0005", Host{Modules: loaded()}, Answer{Class: Runs, Assumed: "this kernel has no net/new.c: the fault may be elsewhere in it"}},
		{"CVE-2026-0006", Host{}, Answer{Class: FixedKernel}},
		{"CVE-2026-0007", Host{Modules: loaded()}, Answer{Class: NotLoaded, Way: ByNamespace}},
		{"CVE-2026-0007", Host{Modules: loaded(), NoNamespaces: true}, Answer{Class: NotLoaded, Way: ByRoot}},
		{"CVE-2026-0008", Host{Modules: loaded()}, Answer{Class: NotLoaded, Way: ByRoot}},
		{"CVE-2026-0010", Host{Modules: loaded()}, Answer{Class: Runs, Assumed: "the fix changes init/Kconfig, and nobody knows what that does to this kernel"}},
		{"CVE-2026-0011", Host{Modules: loaded()}, Answer{Class: NotLoaded, Way: ByNamespace}},
		{"CVE-2026-0011", Host{Modules: loaded("nic")}, Answer{Class: Runs}},
		{"CVE-2026-0012", Host{Modules: loaded()}, Answer{Class: NotLoaded, Way: ByRoot}},
	}
	cases := map[ID]Case{}
	for _, c := range sample().Cases(debian) {
		cases[c.Record.ID] = c
	}
	for _, test := range tests {
		if got := cases[test.cve].On(test.host); got != test.want {
			t.Errorf("%s on %+v: %+v, want %+v", test.cve, test.host, got, test.want)
		}
	}
	if _, listed := cases["CVE-2026-0009"]; listed {
		t.Error("a fault that came later than the kernel is listed")
	}
}

// TestUnknownIsNeverSafe: without knowledge of a kernel each CVE counts as running that its version does not settle.
func TestUnknownIsNeverSafe(t *testing.T) {
	for name, id := range map[string]kernel.ID{
		"nobody looked at it":         {Release: debian.Release, Version: debian.Version, BuildID: "bb"},
		"a distribution's own number": {Release: "6.1.0-91-generic", Version: "#101-Ubuntu SMP", BuildID: "cc"},
		"no number at all":            {Release: "custom", Version: "#1", BuildID: "dd"},
	} {
		for _, c := range sample().Cases(id) {
			if c.Record.ID == "CVE-2026-0006" && name == "nobody looked at it" {
				continue // its version has the fix
			}
			if got := c.On(Host{Modules: map[string]bool{}}); got.Class != Runs && c.Record.ID != "CVE-2026-0003" || got.Class == Runs && got.Assumed == "" {
				t.Errorf("%s: %s is %+v, want running, with a reason", name, c.Record.ID, got)
			}
		}
	}
}

func TestWayTo(t *testing.T) {
	tests := []struct {
		name    string
		aliases []string
		want    Way
	}{
		{"sctp", []string{"net-pf-2-proto-132"}, ByUser},
		{"algif_hash", []string{"algif-hash"}, ByUser}, // of no kind that is listed
		{"nf_tables", []string{"nfnetlink-subsys-10"}, ByNamespace},
		{"xt_bpf", nil, ByNamespace},
		{"e1000e", []string{"pci:v00008086d000015BBsv*sd*bc*sc*i*"}, ByRoot},
		{"rds_tcp", nil, ByUser},
		{"libsas", nil, ByRoot},
		{"tun", []string{"devname:net/tun", "char-major-10-200"}, ByUser},
	}
	for _, test := range tests {
		if got := WayTo(test.name, test.aliases); got != test.want {
			t.Errorf("%s: %s, want %s", test.name, got, test.want)
		}
	}
	ways := map[string]Way{"a": ByUser, "b": ByRoot, "c": ByRoot, "d": ByNamespace, "e": ByRoot}
	Spread(ways, map[string][]string{"a": {"b"}, "b": {"c", "gone"}, "c": {"a"}, "d": {"c", "e"}})
	for module, want := range map[string]Way{"b": ByUser, "c": ByUser, "d": ByNamespace, "e": ByNamespace} {
		if ways[module] != want {
			t.Errorf("%s: %s, want %s: what it is loaded with can be loaded so", module, ways[module], want)
		}
	}
}

const changelog = `linux (6.1.171-1) bookworm; urgency=medium

  * New upstream stable update:
    https://www.kernel.org/pub/linux/kernel/v6.x/ChangeLog-6.1.171
    - [x86] old: fix it

 -- Somebody <s@example.org>  Mon, 11 May 2026 00:00:00 +0000

linux (6.1.170-3) bookworm; urgency=medium

  * [x86] core: fix it, but in
    other words (CVE-2026-0001)
  * Revert "old: fix it"
  * nft: fix it
  * Drop the patch for it, which breaks NFS (CVE-2026-0002)
  * Disable the fix (CVE-2026-0002)
  * net: Revert "it" (CVE-2026-0002)
  * both: fix it, part one (CVE-2026-0011)
  * Say that CVE-2026-0002 is still open

 -- Somebody <s@example.org>  Mon, 04 May 2026 00:00:00 +0000
`

func TestChangelog(t *testing.T) {
	d := sample()
	d.Records[10].Spans = []Span{"5.0:6.1.170:" + someCommit, Span("5.0:6.1.180:" + strings.Repeat("2", 40))}
	series, err := d.ParseChangelog(strings.NewReader(changelog))
	if err != nil {
		t.Fatal(err)
	}
	d.AddSeries(series)
	open := func(pkg string) map[ID]bool {
		id := debian
		id.Version = "#1 SMP Debian " + pkg + " (2026-05-08)"
		out := map[ID]bool{}
		for _, c := range d.Cases(id) {
			out[c.Record.ID] = c.Standing.Open
		}
		return out
	}
	tests := []struct {
		pkg  string
		cve  ID
		want bool
	}{
		{"6.1.170-2", "CVE-2026-0001", true},
		{"6.1.170-3", "CVE-2026-0001", false}, // by its id
		{"6.1.170-3", "CVE-2026-0007", false}, // by its title
		{"6.1.170-2", "CVE-2026-0006", false},
		{"6.1.170-3", "CVE-2026-0006", true}, // taken out
		{"6.1.171-1", "CVE-2026-0006", false},
		{"6.1.170-3", "CVE-2026-0002", true},
		{"6.1.170-3", "CVE-2026-0011", true}, // one of two parts
	}
	for _, test := range tests {
		if got := open(test.pkg)[test.cve]; got != test.want {
			t.Errorf("%s in %s: open is %v, want %v", test.cve, test.pkg, got, test.want)
		}
	}
}

func TestFile(t *testing.T) {
	d := sample()
	d.Series = []*Series{{Series: "6.1", Changes: map[ID][]string{"CVE-2026-0001": {"+6.1.170-3"}}}}
	var file bytes.Buffer
	if err := d.Write(&file); err != nil {
		t.Fatal(err)
	}
	got, err := Read(bytes.NewReader(file.Bytes()))
	if err != nil {
		t.Fatal(err)
	}
	var again bytes.Buffer
	if err := got.Write(&again); err != nil || !bytes.Equal(again.Bytes(), file.Bytes()) {
		t.Errorf("what was read is not what was written: %v", err)
	}
	if _, err := Read(bytes.NewReader(file.Bytes()[:file.Len()/2])); err == nil {
		t.Error("half a file is read as a whole one")
	}
	file.Bytes()[file.Len()-6] ^= 1
	if _, err := Read(&file); err == nil {
		t.Error("a file with a wrong checksum is read")
	}
}

func FuzzRead(f *testing.F) {
	var file bytes.Buffer
	if err := sample().Write(&file); err != nil {
		f.Fatal(err)
	}
	f.Add(file.Bytes())
	f.Fuzz(func(t *testing.T, data []byte) {
		if d, err := Read(bytes.NewReader(data)); err == nil {
			d.Cases(debian)
		}
	})
}

func FuzzParseRecord(f *testing.F) {
	f.Add([]byte(`{"cveMetadata":{"cveId":"CVE-2026-0001"}}`), []byte("4.10:"+someCommit+":0:0\n"))
	f.Fuzz(func(t *testing.T, record, dyads []byte) {
		if r, err := ParseRecord(record, dyads); err == nil {
			r.In(Version{6, 1, 170})
		}
	})
}

func TestReleaseCandidateLacksFixesOfItsRelease(t *testing.T) {
	d := &Data{Records: []Record{{ID: "CVE-2026-0001", Spans: []Span{"5.0:6.12:"}}, {ID: "CVE-2026-0002", Spans: []Span{"5.0:6.11:"}}}}
	got := d.Cases(kernel.ID{Release: "6.12-rc6-amd64", Version: "#1 SMP Debian 6.12~rc6-1~exp1"})
	if !got[0].Standing.Open || got[1].Standing.Open {
		t.Errorf("%+v", got)
	}
}

func TestUpdateForgetsNothing(t *testing.T) {
	old, d := sample(), sample()
	old.Exploits, old.Records[0].Exploited, old.Series = old.Date, "2026-08-01", []*Series{{Series: "6.1"}}
	d.Exploits = d.Date.AddDate(-5, 0, 0)
	if d.Doubt(d.Date) == "" {
		t.Error("a list of exploited CVEs is good for five years")
	}
	if d.Inherit(old); d.Doubt(d.Date) == "" || d.Records[0].Exploited == "" || len(d.Series) != 1 {
		t.Errorf("%q, %+v, %v", d.Doubt(d.Date), d.Records[0], d.Series)
	}
}
