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
	// Server is "" unless the hosts have no symptom so far, and are asked because this canary may serve them.
	Server fleet.HostID `json:"server,omitempty"`
	// Controls are peers without the updates. They run the policy's checks, and check Unit unless that is "".
	Controls []fleet.HostID `json:"controls,omitempty"`
	Unit     string         `json:"unit,omitempty"`
	// Lone is set if the rollout selects no other host of the group.
	Lone bool `json:"lone,omitempty"`
	// Shared is set while the controls fail too. Failed is when that last began, and Recovered when it last ended.
	Shared    bool      `json:"shared,omitempty"`
	Failed    time.Time `json:"failed,omitzero"`
	Recovered time.Time `json:"recovered,omitzero"`
	// Unhelped is when an undo in the group last showed that hosts fail without the updates too.
	Unhelped time.Time `json:"unhelped,omitzero"`
	// Symptom is that of the undo. Swept is set once every other group has had its undo for it.
	Symptom verdict.Symptom `json:"symptom,omitzero"`
	Swept   bool            `json:"swept,omitempty"`
}

func (q Inquiry) same(o Inquiry) bool { return q.Peers == o.Peers && q.Server == o.Server }

// InquiryOf returns the inquiry into the symptoms of a group, or nil. The caller must not change it.
func (r *Rollout) InquiryOf(g peers.Group) *Inquiry {
	if i := slices.IndexFunc(r.Inquiries, Inquiry{Peers: g}.same); i >= 0 {
		return &r.Inquiries[i]
	}
	return nil
}

// SetInquiry adds an inquiry, or replaces that of the same group and server.
func (r *Rollout) SetInquiry(q Inquiry) {
	r.Inquiries = slices.Clone(r.Inquiries)
	if i := slices.IndexFunc(r.Inquiries, q.same); i >= 0 {
		r.Inquiries[i] = q
	} else {
		r.Inquiries = append(r.Inquiries, q)
	}
}

// CloseInquiry removes an inquiry.
func (r *Rollout) CloseInquiry(q Inquiry) {
	r.Inquiries = slices.DeleteFunc(slices.Clone(r.Inquiries), q.same)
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
