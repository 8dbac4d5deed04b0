package rollout

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// Inquiry is the open question whether a rollout has caused the symptoms of the hosts in one peer group.
type Inquiry struct {
	Peers peers.Group `json:"peers,omitempty"`
	Since time.Time   `json:"since"`
	// Controls are peers without the updates. They run the policy's checks, and check Unit unless that is "".
	Controls []fleet.HostID `json:"controls,omitempty"`
	Unit     string         `json:"unit,omitempty"`
	// Lone is set if the rollout selects no other host of the group.
	Lone bool `json:"lone,omitempty"`
	// Shared is set while the controls fail too, and Recovered is when that last ended.
	Shared    bool      `json:"shared,omitempty"`
	Recovered time.Time `json:"recovered,omitzero"`
	// Unhelped is when an undo in the group last showed that hosts fail without the updates too.
	Unhelped time.Time `json:"unhelped,omitzero"`
	// Symptom is that of the undo. Swept is set once every other group has had its undo for it.
	Symptom verdict.Symptom `json:"symptom,omitzero"`
	Swept   bool            `json:"swept,omitempty"`
}

// InquiryOf returns the inquiry of a group, or nil. The caller must not change it.
func (r *Rollout) InquiryOf(g peers.Group) *Inquiry {
	if i := slices.IndexFunc(r.Inquiries, func(q Inquiry) bool { return q.Peers == g }); i >= 0 {
		return &r.Inquiries[i]
	}
	return nil
}

// SetInquiry adds or replaces the inquiry of a group.
func (r *Rollout) SetInquiry(q Inquiry) {
	r.Inquiries = slices.Clone(r.Inquiries)
	if old := r.InquiryOf(q.Peers); old != nil {
		*old = q
	} else {
		r.Inquiries = append(r.Inquiries, q)
	}
}

// CloseInquiry removes the inquiry of a group.
func (r *Rollout) CloseInquiry(g peers.Group) {
	r.Inquiries = slices.DeleteFunc(slices.Clone(r.Inquiries), func(q Inquiry) bool { return q.Peers == g })
	if len(r.Inquiries) == 0 {
		r.Inquiries = nil
	}
}

// NoteRecovered adds a host to Recovered.
func (r *Rollout) NoteRecovered(id fleet.HostID) {
	if r.Recovered == nil {
		r.Recovered = map[fleet.HostID]bool{}
	}
	r.Recovered[id] = true
}

// Watch returns how long hosts report symptoms after an update of the rollout.
func (r *Rollout) Watch() time.Duration { return r.Policy.Gate.Crashes.Cap.Within }
