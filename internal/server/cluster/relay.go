package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/store"
)

// Subjects on the cluster. Hosts never reach it: each server passes on what they send.
const (
	backPrefix = "afloat.back." // and the server's name, and the host's inbox there
	beatsTo    = "beats"        // to the leader: the heartbeats of a second
	refusedTo  = "refused"      // to the leader: an audit.Entry
	allNudges  = "afloat.down.>"
)

// toLeader begins the subjects that one leadership listens to. One that is over, and does
// not know it yet, hears nothing any more.
func toLeader(term uint64) string { return fmt.Sprintf("afloat.to.%d.", term) }

// leadership is that of one server, for as long as it lasts.
type leadership struct {
	store.Leader
	lasts context.Context
	end   context.CancelFunc
}

// follow notes who leads from now on; the zero Leader for nobody.
func (r *relay) follow(l store.Leader) {
	next := (*leadership)(nil)
	if l.Term > 0 {
		next = &leadership{Leader: l}
		next.lasts, next.end = context.WithCancel(context.Background())
	}
	if before := r.leader.Swap(next); before != nil {
		before.end()
	}
}

// relay carries messages between the hosts that are connected here and whoever leads.
type relay struct {
	node    string     // this server's name
	hosts   *nats.Conn // to the hosts that are connected here
	cluster *nats.Conn
	leader  atomic.Pointer[leadership] // nil for none

	mu    sync.Mutex // guards beats
	beats map[fleet.HostID]wire.Beat
}

// up passes on what a host sends. Its answer comes back by this server.
func (r *relay) up(m *nats.Msg) {
	leader := r.leader.Load()
	id, err := wire.SubjectHost(m.Subject)
	switch {
	case err != nil:
		return // NATS lets no enrolled host publish there
	case m.Subject == wire.BeatSubject(id):
		r.fold(id, m.Data)
		return
	case m.Reply != "" && !wire.IsInbox(id, m.Reply):
		r.refused(elsewhere(id, m.Reply))
		return
	case leader == nil:
		edge.RetryAfter(m, noLeader)
		return
	}
	on := &nats.Msg{Subject: toLeader(leader.Term) + m.Subject, Header: m.Header, Data: m.Data}
	if m.Reply != "" {
		on.Reply = backPrefix + r.node + "." + m.Reply
	}
	if r.cluster.PublishMsg(on) != nil {
		edge.RetryAfter(m, noLeader)
	}
}

// fold keeps a host's heartbeat for the next list of them. It is read here: one that is
// none would spoil the list for all others.
func (r *relay) fold(id fleet.HostID, data []byte) {
	var beat wire.Beat
	if len(data) > maxBeat || wire.Decode(data, &beat) != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.beats[id] = beat
}

const (
	maxBeat = 256 // so that a list fits a message, however its texts are escaped
	// atATime is how many heartbeats go in one message.
	atATime = 500
)

// send passes on the heartbeats since the last time.
func (r *relay) send() {
	r.mu.Lock()
	beats := r.beats
	r.beats = map[fleet.HostID]wire.Beat{}
	r.mu.Unlock()
	part := map[fleet.HostID]wire.Beat{}
	for id, beat := range beats {
		if part[id] = beat; len(part) == atATime {
			r.tell(beatsTo, part)
			clear(part)
		}
	}
	if len(part) > 0 {
		r.tell(beatsTo, part)
	}
}

// tell sends something of this server's own to the leader. What gets lost is said again, or missed by nobody.
func (r *relay) tell(what string, v any) {
	leader := r.leader.Load()
	data, err := json.Marshal(v)
	if leader == nil || err != nil {
		return
	}
	_ = r.cluster.Publish(toLeader(leader.Term)+what, data) // see above
}

// refused passes on what is to be audited.
func (r *relay) refused(e audit.Entry) { r.tell(refusedTo, e) }

// back gives a host the leader's answer.
func (r *relay) back(m *nats.Msg) {
	_ = r.hosts.PublishMsg(&nats.Msg{ // the host asks again
		Subject: strings.TrimPrefix(m.Subject, backPrefix+r.node+"."), Header: m.Header, Data: m.Data})
}

// down wakes hosts that are connected here; for all others nobody listens.
func (r *relay) down(m *nats.Msg) { _ = r.hosts.Publish(m.Subject, m.Data) }

// subscribe connects both sides.
func (r *relay) subscribe(in *edge.Quotas) error {
	up := func(m *nats.Msg) {
		if in.Admit(m) {
			r.up(m)
		}
	}
	for _, s := range []struct {
		nc      *nats.Conn
		subject string
		each    nats.MsgHandler
	}{
		{r.cluster, backPrefix + r.node + ".>", r.back}, {r.cluster, allNudges, r.down},
		{r.hosts, wire.AllReports, up}, {r.hosts, wire.AllBeats, up}, {r.hosts, wire.AllRequests, up},
	} {
		if _, err := s.nc.Subscribe(s.subject, s.each); err != nil {
			return fmt.Errorf("subscribe to %s: %w", s.subject, err)
		}
	}
	return nil
}

// noLeader is when hosts are to ask again while nobody leads.
const noLeader = 2 * time.Second

// Routes returns the subjects on which the relays of all nodes reach the leader of a term. They
// have checked each sender's quota and reply subject.
func (m *ClusterNode) Routes(term uint64, h Handlers) []edge.Route {
	prefix := toLeader(term)
	route := func(subject string, handle func(context.Context, *nats.Msg)) edge.Route {
		return edge.Route{Subject: prefix + subject, Handle: func(ctx context.Context, msg *nats.Msg, _ bool) { handle(ctx, msg) },
			Admit: func(msg *nats.Msg) bool { msg.Subject = strings.TrimPrefix(msg.Subject, prefix); return true }}
	}
	fromHost := func(subject string, handle func(context.Context, fleet.HostID, *nats.Msg)) edge.Route {
		return route(subject, func(ctx context.Context, msg *nats.Msg) {
			if id, err := wire.SubjectHost(msg.Subject); err == nil {
				handle(ctx, id, msg)
			}
		})
	}
	return []edge.Route{fromHost(wire.AllReports, h.Report), h.announcing(fromHost(wire.AllRequests, h.Orders)),
		route(beatsTo, told(m.log, "heartbeats", h.Beats)),
		route(refusedTo, told(m.log, "refusal", func(_ context.Context, e audit.Entry) { h.Refused(e) }))}
}

// told decodes what a relay has sent with tell.
func told[T any](log *slog.Logger, what string, handle func(context.Context, T)) func(context.Context, *nats.Msg) {
	return func(ctx context.Context, m *nats.Msg) {
		var v T
		if err := json.Unmarshal(m.Data, &v); err != nil {
			log.Warn("cannot decode a message from another server: "+what, "err", err)
			return
		}
		handle(ctx, v)
	}
}
