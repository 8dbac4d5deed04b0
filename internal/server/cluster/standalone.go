package cluster

import (
	"context"
	"errors"
	"io/fs"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/statedir"
	"github.com/afloat-project/afloat/internal/server/store"
)

// Standalone is a server that has the store in its state directory and all hosts on its own listener.
type Standalone struct{ Base }

// OpenStandalone opens the state directory and the store in it, and takes the lease.
func OpenStandalone(ctx context.Context, cfg Config) (*Standalone, *store.Lease, error) {
	s := &Standalone{}
	cfg.Stores = true
	if err := s.open(cfg, s.placed); err != nil {
		return nil, nil, err
	}
	lease, err := s.lead(ctx)
	if err != nil {
		s.End()
		return nil, nil, err
	}
	return s, lease, nil
}

// placed refuses to begin anew where there is a store elsewhere: hosts would be strangers.
func (s *Standalone) placed() error {
	if s.Dir.Has(statedir.MovedName) {
		return problem.WithHint(errors.New("this server's data was moved to a NATS cluster"), "start the server with --nats, or run \"afloat cluster move --back\" to make it standalone again")
	}
	return nil
}

func (s *Standalone) lead(ctx context.Context) (lease *store.Lease, err error) {
	if s.Storage, err = s.NATS.Connect(); err != nil {
		return nil, err
	}
	if s.Fleet, err = s.NATS.ConnectFleet(); err != nil { // another account, where nothing durable is
		return nil, err
	}
	name := s.Dir.Identity.Name()
	if s.Store, err = store.Open(ctx, s.Storage, store.Options{Replicas: 1, Bundles: s.Dir.Bundles, Copy: s.Dir.Root, Owner: name}); err != nil {
		return nil, err
	}
	if lease, err = s.Store.Lead(ctx, name, leaseTTL); err != nil {
		return nil, err
	}
	return lease, s.claimShard(ctx, true)
}

// Begin lets hosts in.
func (s *Standalone) Begin(ctx context.Context, wg *sync.WaitGroup, _ *store.Lease, refused func(audit.Entry)) error {
	wg.Go(func() { s.Guard(ctx, refused) })
	return s.Accept()
}

// End releases everything.
func (s *Standalone) End() {
	if s.close(s.Fleet, s.Storage); s.Store != nil {
		s.Store.Close() // the next start writes the copy anew
	}
}

// Routes returns the hosts' own subjects. Heartbeats that wait in the queue together go to the leader together.
func (s *Standalone) Routes(_ uint64, h Handlers) []edge.Route {
	// An agent sends one report at a time, so it also merges the steps that it takes during a batch.
	const reportBatch, ordersBatch = 250 * time.Millisecond, 100 * time.Millisecond
	direct := func(subject string, batch time.Duration, handle func(context.Context, fleet.HostID, *nats.Msg)) edge.Route {
		return edge.Route{Subject: subject, Batch: batch, Admit: s.Quotas.Admit, Handle: func(ctx context.Context, m *nats.Msg, _ bool) {
			if id, ok := sender(m, h.Refused); ok {
				handle(ctx, id, m)
			}
		}}
	}
	beats, taken := map[fleet.HostID]wire.Beat{}, 0
	onBeat := func(ctx context.Context, m *nats.Msg, idle bool) {
		if id, ok := sender(m, h.Refused); ok {
			var b wire.Beat
			if err := wire.Decode(m.Data, &b); err != nil {
				h.Refused(audit.Entry{Who: audit.HostActor(string(id)), What: "host.beat", Target: string(id), Reason: err.Error()})
			} else {
				beats[id] = b
			}
		}
		if taken++; idle || taken == atATime {
			h.Beats(ctx, beats)
			beats, taken = map[fleet.HostID]wire.Beat{}, 0
		}
	}
	return []edge.Route{direct(wire.AllReports, reportBatch, h.Report), h.announcing(direct(wire.AllRequests, ordersBatch, h.Orders)),
		{Subject: wire.AllBeats, Batch: reportBatch, Admit: s.Quotas.Admit, Handle: onBeat}}
}

// sender is the host that a message came from. One that names somebody else's
// subject for the answer gets none: the server has rights there that no host has.
func sender(m *nats.Msg, refused func(audit.Entry)) (fleet.HostID, bool) {
	id, err := wire.SubjectHost(m.Subject)
	if err == nil && m.Reply != "" && !wire.IsInbox(id, m.Reply) {
		refused(elsewhere(id, m.Reply))
		return "", false
	}
	return id, err == nil // NATS lets no enrolled host publish to another subject
}

// The other methods implement Topology for a server without peers.

func (s *Standalone) OpenStop(context.Context) (*EmergencyStop, error) {
	return Open(s.Dir.Root), nil
}
func (s *Standalone) Reconcile(context.Context, Reconciler)     {}
func (s *Standalone) Revoke(revoked map[string]time.Time) error { return s.NATS.Revoke(revoked) }
func (s *Standalone) JoinAt() string                            { return s.URL() }
func (s *Standalone) NATSFor(fleet.Labels) []string             { _, nats := s.Addresses(); return nats }
func (s *Standalone) Crowded(string, *wire.Servers) bool        { return false }
func (s *Standalone) HasProvider() bool                         { return s.cfg.HasProvider }
func (s *Standalone) Describe(v *api.Status)                    { v.Connected = s.NATS.Connections() }

func (s *Standalone) Others(fleet.Labels) *wire.Servers {
	https, nats := s.Addresses()
	return &wire.Servers{HTTPS: https, NATS: nats, Public: s.Public().URL}
}

func (s *Standalone) ServersFor(func() (fleet.Labels, error)) *wire.Servers { return s.Others(nil) }

func (s *Standalone) Save(name string, data []byte) error {
	return durable.WriteIn(s.Dir.Root, name+".json", data, 0o600)
}

func (s *Standalone) Load(name string) ([]byte, error) {
	data, err := s.Dir.Root.ReadFile(name + ".json")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}

// SaveSessions keeps nothing: whoever takes the port while the server is down gets cookies that open nothing.
func (s *Standalone) SaveSessions(context.Context, *store.Lease, []byte) error { return nil }
func (s *Standalone) LoadSessions(context.Context) ([]byte, error)             { return nil, nil }
