package edge

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/base/quota"
)

// perIdentity is how many connections a host may have: its own, and the one
// before that the server does not yet know to be dead.
const perIdentity = 2

// door bounds the connections that one identity has, and how often it comes.
type door struct {
	ns       *server.Server
	tunnels  *tunnels
	arrivals *quota.Meter
	proven   func(remote string)

	mu      sync.Mutex           // guards what follows
	open    map[string][]uint64  // the newest connections of each nkey, oldest first; they may have ended
	revoked map[string]time.Time // by nkey: it needs a JWT from after that
}

func newDoor(ns *server.Server, tunnels *tunnels, cfg EmbedConfig) *door {
	d := &door{ns: ns, tunnels: tunnels, arrivals: quota.New(quota.Rate{Burst: 60, PerSecond: 0.5}), open: map[string][]uint64{}, proven: cfg.Proven}
	if d.proven == nil {
		d.proven = func(string) {}
	}
	return d
}

// hear learns who connects to the hosts' account.
func (d *door) hear(nc *nats.Conn, account string) error {
	_, err := nc.Subscribe(fmt.Sprintf("$SYS.ACCOUNT.%s.CONNECT", account), func(m *nats.Msg) {
		var e server.ConnectEventMsg
		if json.Unmarshal(m.Data, &e) != nil {
			return
		}
		nkey, issued := subject(e.Client.Jwt)
		remote, admitted := d.origin(e.Client)
		switch {
		case nkey == "":
		case !admitted || d.bars(nkey, issued):
			d.close(e.Client.ID)
		default:
			d.came(nkey, remote, e.Client.ID, time.Now())
		}
	})
	if err != nil {
		return fmt.Errorf("watch connections: %w", err)
	}
	return nc.Flush()
}

// origin returns the address of a client. admitted is false for a WebSocket that did not pass the limits of
// the HTTPS port, and so was opened by a process on this machine.
func (d *door) origin(c server.ClientInfo) (remote string, admitted bool) {
	if c.ClientType != "websocket" {
		return c.Host, true
	}
	if conn := d.ns.GetClient(c.ID); conn != nil {
		if peer := conn.RemoteAddress(); peer != nil {
			return d.tunnels.client(peer.String())
		}
	}
	return "", false
}

// revoke replaces the list of those who may not come.
func (d *door) revoke(revoked map[string]time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.revoked = revoked
}

func (d *door) bars(nkey string, issued time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	at, revoked := d.revoked[nkey]
	return revoked && !issued.After(at)
}

// subject is whom a JWT that NATS has verified was issued to, and when. The event's
// own user is what the client calls itself.
func subject(token string) (nkey string, issued time.Time) {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return "", issued
	}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	var claims struct {
		Subject string `json:"sub"`
		Issued  int64  `json:"iat"`
	}
	if err != nil || json.Unmarshal(payload, &claims) != nil {
		return "", issued
	}
	return claims.Subject, time.Unix(claims.Issued, 0)
}

// came lets the newest connections of an identity stay and closes the others:
// a host that comes back must not wait for its own ghost.
func (d *door) came(nkey, remote string, cid uint64, now time.Time) {
	if !d.arrivals.Take(nkey, 1, now) {
		d.close(cid)
		return
	}
	d.proven(remote)
	d.mu.Lock()
	open := append(d.open[nkey], cid)
	over := open[:max(0, len(open)-perIdentity)]
	d.open[nkey] = open[len(over):]
	d.mu.Unlock()
	d.close(over...)
}

// expel closes what an identity has open, and lets it wait before it comes again.
func (d *door) expel(nkey string, now time.Time) {
	for d.arrivals.Take(nkey, 1, now) {
	}
	d.mu.Lock()
	open := d.open[nkey]
	delete(d.open, nkey)
	d.mu.Unlock()
	d.close(open...)
}

func (d *door) empty() {
	d.mu.Lock()
	open := d.open
	d.open = map[string][]uint64{}
	d.mu.Unlock()
	for _, cids := range open {
		d.close(cids...)
	}
}

func (d *door) close(cids ...uint64) {
	for _, cid := range cids {
		_ = d.ns.DisconnectClientByID(cid) // it may have ended by itself
	}
}
