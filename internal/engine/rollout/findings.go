package rollout

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/verdict"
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
	// Evidence and Peers are zero before log record version 9, and unless the host has installed the updates.
	Evidence verdict.Evidence `json:"evidence,omitzero"`
	Peers    peers.Group      `json:"peers,omitempty"`
	// Seen is a time at or after which the host had the symptom. Late is set if it was back in rotation, and After is for how long.
	Seen  time.Time     `json:"seen,omitzero"`
	Late  bool          `json:"late,omitempty"`
	After time.Duration `json:"after_ns,omitempty"`
	// Ailing counts its peers that had the same symptom, and had yet to undo the updates.
	Ailing int `json:"ailing,omitempty"`
}

// On returns the finding as one of a host.
func (f Finding) On(id fleet.HostID) Finding {
	f.Host = id
	return f
}

// Accuses reports whether the host failed with the updates, and they may be the cause.
func (f Finding) Accuses() bool {
	failed := packages.Culprit(f.Code) || f.Code == reason.PackageSuspected
	return failed && f.Evidence.Verdict() != verdict.NotInvolved
}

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
