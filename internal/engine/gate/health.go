package gate

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Crash is one piece of crash evidence, attributed.
type Crash struct {
	Host      fleet.HostID   `json:"host"`
	ID        string         `json:"id"`
	Kind      wire.CrashKind `json:"kind"`
	Signature string         `json:"signature,omitempty"`
	Text      string         `json:"text,omitempty"`
	// Live is the bundle that was loaded, "" for none.
	Live bundle.Digest `json:"live,omitempty"`
	// Off is another one that had been loaded in that boot before, "" for none.
	Off bundle.Digest `json:"off,omitempty"`
	// At is when it happened, as near as the server can tell: for a crash that
	// ended a boot, when the host was last heard in that boot. Not when it became
	// known: hosts that lose power together come back minutes apart.
	At time.Time `json:"at"`
	// Domains are what the host shares fate with: rack=r12.
	Domains []string `json:"domains,omitempty"`
	// After is how long after the host got it the crash came, once a rollout counts that.
	After time.Duration `json:"after_ns,omitzero"`
	// Suspects are the rollouts whose changes could each have caused the crash. It is nil unless there are several.
	Suspects []string `json:"suspects,omitempty"`
}

// Counts says whether the crash counts by itself, as it left a sign of what it
// was. A warning is shown, not counted, and a host that is not back is no crash.
func (c Crash) Counts() bool {
	return c.Kind != wire.CrashWarning && c.Kind != wire.CrashNotBack && !c.Unexplained()
}

// Signed says that the kernel itself left a sign of the crash: no loss of power or
// network does.
func (c Crash) Signed() bool { return c.Kind == wire.CrashPanic || c.Kind == wire.CrashOops }

// Words is how the host or its kernel has put it, in a line.
func (c Crash) Words() string {
	first, _, _ := strings.Cut(c.Text, "\n")
	return first
}

// Unexplained says that the host was gone and nothing tells why. Its owner may
// have booted it, so it counts only together with others: see gate.Boots.
func (c Crash) Unexplained() bool {
	return c.Kind == wire.CrashUnorderedBoot || c.Kind == wire.CrashSilent
}

// maxText bounds what is kept of a crash's text, in bytes.
const maxText = 400

// Crashes returns the evidence in the report that is not in known, the ids of
// this host's earlier crashes. down is when the host was last heard before its
// present boot, zero if that is not known.
func Crashes(r wire.Report, known []string, labels fleet.Labels, down, now time.Time) []Crash {
	var out []Crash
	for i, c := range r.Crashes {
		if slices.Contains(known, c.ID) || slices.ContainsFunc(out, func(o Crash) bool { return o.ID == c.ID }) {
			continue
		}
		at := now
		if c.Boot != r.Boot && !down.IsZero() && down.Before(now) {
			at = down
		}
		out = append(out, Crash{Host: r.Host, ID: c.ID, Kind: c.Kind, Signature: c.Signature,
			Text: c.Text[:min(len(c.Text), maxText)], Live: c.Live, Off: cmp.Or(Faulted(r.Crashes[:i], c.Boot, c.Live), c.Off), At: at, Domains: Domains(labels)})
	}
	return out
}

// Faulted is the live patch, other than the given one, under which the kernel had a fault
// in that boot, "" for none. A kernel may crash long after a fault, so that what it does
// then is not held against another live patch.
func Faulted(known []wire.Crash, boot string, live bundle.Digest) bundle.Digest {
	for _, c := range known {
		if c.Boot == boot && c.Kind == wire.CrashOops && c.Live != "" && c.Live != live {
			return c.Live
		}
	}
	return ""
}

// Harmed says that the host's kernel has had a fault since it booted.
func Harmed(r wire.Report) bool {
	return slices.ContainsFunc(r.Crashes, func(c wire.Crash) bool { return c.Kind == wire.CrashOops && c.Boot == r.Boot })
}

// Domains are the labels by which a host shares its fate with others, from the
// small domain to the big: rack=r12, zone=z1.
func Domains(labels fleet.Labels) []string {
	var out []string
	for _, key := range slices.Concat(small(), wide()) {
		if v := labels[key]; v != "" {
			out = append(out, key+"="+v)
		}
	}
	return out
}

// small are the domains of hosts that stand side by side, wide those that span racks.
func small() []string { return []string{"pdu", "rack", "switch", "power"} }

func wide() []string {
	return []string{"row", "room", "zone", "topology.kubernetes.io/zone", "datacenter", "dc", "region", "topology.kubernetes.io/region"}
}

// Wide says that a domain as Domains names it spans racks.
func Wide(domain string) bool {
	key, _, _ := strings.Cut(domain, "=")
	return slices.Contains(wide(), key)
}

// Runs says whether the report shows the bundle loaded, enabled and its transition over.
func Runs(r *wire.Report, d bundle.Digest) bool {
	return slices.ContainsFunc(r.Live, func(l wire.LivePatch) bool {
		return l.Bundle == d && l.Enabled && !l.Transition
	})
}

// Foreign is the name of a live patch that afloat did not load, "" if there is none. A level of the
// host's vendor is none: it is in the way of live patches only, and a boot loads it again.
func Foreign(r wire.Report) string {
	v := r.Vendor.Value()
	for _, l := range r.Live {
		if l.Bundle == "" && (v.Level == "" || !v.Name.Owns(l.Name)) {
			return l.Name
		}
	}
	return ""
}
