package rollout

import (
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Finding is one reason why a host left updates out, or was set aside.
type Finding struct {
	Host fleet.HostID `json:"host"`
	// Releases is empty if the cause is the host's and concerns no particular update.
	Releases []packages.Release `json:"releases,omitempty"`
	Code     reason.Code        `json:"code"`
	Detail   string             `json:"detail,omitempty"`
	// UnitLog, Output and Installations are those of wire.UpdateResult.
	UnitLog       string `json:"unit_log,omitempty"`
	Output        string `json:"output,omitempty"`
	Installations int    `json:"installations,omitempty"`
}

// Accuses reports whether the host installed the updates, and failed with them.
func (f Finding) Accuses() bool { return packages.Culprit(f.Code) || f.Code == reason.PackageSuspected }

// maxFindings limits the findings of each code, so that many full disks do not displace the evidence against an update.
const maxFindings = 16

// Note adds a finding. It replaces an earlier one of the same host and code, unless that accuses updates.
func (r *Rollout) Note(f Finding) {
	same := 0
	for i, old := range r.Findings {
		if old.Code != f.Code {
			continue
		}
		if same++; old.Host == f.Host && !f.Accuses() {
			r.Findings = slices.Clone(r.Findings) // answers that are being written share the old one
			r.Findings[i] = f
			return
		}
	}
	if same < maxFindings {
		r.Findings = append(r.Findings, f)
	}
}
