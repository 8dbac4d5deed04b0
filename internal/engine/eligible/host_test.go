package eligible

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

var (
	fixKernel = kernel.ID{Release: "6.1.0-55-amd64", Version: "#1", BuildID: "00"}
	fixDigest = bundle.DigestOf([]byte("fix"))
)

// offerTo returns the code of what blocks a host, or else the note on its task. notes are those of the bundle "fix".
func offerTo(t *testing.T, r wire.Report, source string, notes ...string) (reason.Code, string) {
	t.Helper()
	p, err := policy.Parse([]byte("name: x\nwaves: [{size: 100%}]\nunavailable: 1\n" + source))
	if err != nil {
		t.Fatal(err)
	}
	now, v := time.Date(2026, 11, 21, 9, 0, 0, 0, time.UTC), inventory.NewInventory()
	v.Bundle(fixDigest, bundle.Manifest{Name: "fix", Kernel: fixKernel, Evidence: bundle.Evidence{Notes: notes}}, false)
	r.Host, r.Boot, r.Mode = "h1", "boot", fleet.ModeAct
	r.Abilities = []wire.Action{wire.ActionReboot, wire.ActionRestart}
	if r.Kernel.Release == "" {
		r.Kernel = fixKernel
	}
	v.Enrol(r.Host, "h1", nil, fleet.ModeAct)
	v.Report(r, now)
	terms := NewTerms(state.New(), v, rollout.New("r1", "", "", p, now), now)
	task, b := terms.Offer(v.Host(r.Host), now)
	if b != nil {
		return b.Code, ""
	}
	return "", terms.Note(v.Host(r.Host), task)
}

func TestModuleSignatures(t *testing.T) {
	const (
		unsigned = ""
		signed   = "the kernel module is signed by CN=x (key ID c0ffee), for kernels that trust this certificate"
		earlier  = "the module itself is signed by CN=x, for kernels that trust that certificate"
	)
	locked := func(id, keyring string) *wire.ModuleTrust {
		return &wire.ModuleTrust{Lockdown: "integrity", Keys: []wire.ModuleKey{{ID: id, Keyring: keyring}}}
	}
	for name, tt := range map[string]struct {
		os, bundle string
		trust      *wire.ModuleTrust
		loaded     bool
		code       reason.Code
		doubt      string
	}{
		"older agent":            {bundle: unsigned},
		"not enforced":           {bundle: unsigned, trust: &wire.ModuleTrust{Lockdown: "none"}},
		"not enforced, no key":   {bundle: signed, trust: &wire.ModuleTrust{Lockdown: "none"}},
		"sig_enforce":            {bundle: unsigned, trust: &wire.ModuleTrust{SigEnforce: true}, code: reason.ModuleUnsigned},
		"unsigned, keys unknown": {bundle: unsigned, trust: &wire.ModuleTrust{Lockdown: "confidentiality", KeysError: "x"}, code: reason.ModuleUnsigned},
		"loaded before lockdown": {bundle: unsigned, trust: locked("01", ".machine"), loaded: true},
		"trusted":                {bundle: signed, trust: locked("c0ffee", ".machine")},
		"padded serial number":   {bundle: signed, trust: locked("00c0ffee", ".machine")},
		"untrusted":              {bundle: signed, trust: locked("c0ffef", ".machine"), code: reason.ModuleKeyUntrusted},
		"platform key on RHEL":   {os: "rhel", bundle: signed, trust: locked("c0ffee", ".platform")},
		"platform key on Ubuntu": {os: "ubuntu", bundle: signed, trust: locked("c0ffee", ".platform"), doubt: "only on the .platform keyring"},
		"key without an ID":      {bundle: signed, trust: locked("", ".secondary_trusted_keys"), doubt: "can identify"},
		"keys unknown":           {bundle: signed, trust: &wire.ModuleTrust{SigEnforce: true, KeysError: "denied"}, doubt: "denied"},
		"signer unknown":         {bundle: earlier, trust: locked("01", ".machine"), doubt: "does not name its module key"},
	} {
		r := wire.Report{Facts: wire.Facts{OS: tt.os}, ModuleTrust: tt.trust}
		if tt.loaded {
			r.Live = []wire.LivePatch{{Name: "fix", Enabled: true, Bundle: fixDigest}}
		}
		code, note := offerTo(t, r, "target: {live: fix}", tt.bundle)
		if code != tt.code || (note == "") != (tt.doubt == "") || !strings.Contains(note, tt.doubt) {
			t.Errorf("%s: got code %q and note %q, want %q and %q", name, code, note, tt.code, tt.doubt)
		}
	}
}

func TestFallbackKernelMustFitTheArchitecture(t *testing.T) {
	arm := wire.Report{Facts: wire.Facts{OS: "debian", Arch: "arm64"}, Kernel: kernel.ID{Release: "5.10.0-35-arm64", Version: "#1", BuildID: "01"}}
	for name, want := range map[string]reason.Code{
		"6.1.195-1": "", "6.1.0-56-arm64": "", "6.8.0-53-generic": "", "5.14.0-503.el9.aarch64+64k": "",
		"6.1.0-56-cloud-amd64": reason.OtherArchitecture, "5.14.0-503.el9.x86_64": reason.OtherArchitecture,
	} {
		code, note := offerTo(t, arm, "target: {live: fix}\nfallback: reboot\nfallbackKernel: "+name)
		if code != want || code == "" && note != "live patches are not available on arm64" {
			t.Errorf("%s: got code %q and note %q, want code %q", name, code, note, want)
		}
	}
}

func TestOlderFallbackKernelIsNamedAsTheCause(t *testing.T) {
	p, err := policy.Parse([]byte("name: x\nwaves: [{size: 100%}]\nunavailable: 1\ntarget: {live: fix}\nfallback: reboot\nfallbackKernel: 6.1.0-56-amd64"))
	if err != nil {
		t.Fatal(err)
	}
	b := choose(state.New(), inventory.NewInventory(), rollout.New("r1", "", "", p, time.Time{}), kernel.ID{Release: "6.1.0-57-amd64"}).block
	if want := "; fallbackKernel 6.1.0-56-amd64 would be a downgrade"; b == nil || b.Kind != KindKernel || !strings.HasSuffix(b.Reason, want) {
		t.Errorf("got %+v, want a reason that ends with %q", b, want)
	}
}

func TestSignedCopyOfABundleIsPreferred(t *testing.T) {
	for _, digests := range [][2]bundle.Digest{{"sha256:aa", "sha256:bb"}, {"sha256:bb", "sha256:aa"}} {
		v, m := inventory.NewInventory(), bundle.Manifest{Name: "fix", CVEs: []string{"CVE-2026-1000"}, Kernel: fixKernel}
		v.Bundle(digests[0], m, false)
		m.Name, m.Signatures = "fix-signed", [][]byte{{1}}
		v.Bundle(digests[1], m, false)
		if got, _ := BundleFor(state.New(), v, "CVE-2026-1000", fixKernel); got != digests[1] {
			t.Errorf("got %s, want %s", got, digests[1])
		}
	}
}
