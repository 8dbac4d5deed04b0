package agent

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/afloat-project/afloat/internal/agent/client"
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/agent/settings"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Local is the host's owner at the machine. It needs no server, no identity
// and no daemon; with a daemon running, the two take turns.
type Local struct {
	*executor.Executor
	settings *settings.Settings
}

// NewLocal opens the host. Of o only Folder, Kernel, Machine, Log, Limits and Settings count.
func NewLocal(o Options) *Local {
	o.Modprobe = nil // only the daemon changes the blocks
	return &Local{executor.New(o.executor(fleet.ModeAct), nil), o.Settings}
}

// Status is what the host is, from journal and kernel alone.
type Status struct {
	Report wire.Report `json:"report"`
	// PhaseLabel is Report.Phase as people read it.
	PhaseLabel string           `json:"phase_label"`
	Journal    converge.Journal `json:"journal"`
	Foreign    []string         `json:"foreign,omitempty"`
	Server     string           `json:"server,omitempty"`
	Problem    string           `json:"problem,omitempty"`
	// Revoked is set once the server has refused the agent because the host was revoked.
	Revoked bool `json:"revoked,omitempty"`
	// Shared is set while the server says that another machine uses the host's identity.
	Shared bool `json:"shared,omitempty"`
	// Contact is the state of the connection to the server, nil unless the host has joined.
	Contact *ContactStatus `json:"contact,omitempty"`
	// Lone is nil unless the host keeps its live patches without a server.
	Lone *LoneStatus `json:"live_patches,omitempty"`
	// Packages is nil on a host without apt or dnf.
	Packages *PackageStatus `json:"packages,omitempty"`
}

// ContactStatus is the last contact with the server, and whether that is too long ago.
type ContactStatus struct {
	client.Contact
	Stale bool `json:"stale"`
}

// Status changes nothing.
func (l *Local) Status(ctx context.Context, f Folder) (Status, error) {
	j, err := disk.ReadJournal(f.State)
	if err != nil {
		return Status{}, err
	}
	s, err := loaded(l.settings, f)
	if err != nil {
		return Status{}, err
	}
	o, now, next := l.Inspect(ctx, j, s.Ceiling)
	st := Status{Journal: j, Foreign: j.Foreign(o.Patches), Problem: o.Problem}
	st.Report = Describe(j, o, now, next)
	st.PhaseLabel = next.Does.Kind().PhaseLabel(string(st.Report.Phase))
	st.Report.Name, st.Report.Labels = s.Hostname(), s.Labels
	st.Report.PublisherKeys = l.PublisherKeys()
	id, err := client.LoadIdentity(f.State)
	switch {
	case err == nil:
		st.Report.Host, st.Revoked, st.Shared = id.Host, id.Revoked(f.State), id.Shared(f.State)
		st.addConnection(f.State, id)
	case !errors.Is(err, client.ErrNotJoined):
		return Status{}, err
	case KeepsOwnPatches(f):
		st.Lone = loneStatus(f.State, o.Kernel.Release)
	}
	return st, nil
}

func (st *Status) addConnection(state string, id client.Identity) {
	contact := client.LoadContact(state, id)
	connection, err := client.LoadConnection(state)
	if err = cmp.Or(err, id.KeysProblem(state)); err != nil {
		contact.Error = err.Error()
	}
	st.Server, st.Contact = cmp.Or(connection.Server, id.Server), &ContactStatus{contact, contact.Stale(time.Now())}
}
