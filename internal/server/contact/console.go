package contact

import (
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/crash"
	"github.com/afloat-project/afloat/internal/host/netconsole"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// logEvery is how often lost lines and unknown senders are logged.
const logEvery = 10 * time.Minute

// Listener is the server's netconsole port. A nil Listener receives nothing.
type Listener struct {
	conn   *net.UDPConn
	secret []byte
	log    *slog.Logger
}

// Listen takes the port at once, so that a port in use is an error of the server's start.
// It returns nil for an empty address.
func Listen(address string, secret []byte, log *slog.Logger) (*Listener, error) {
	if address == "" {
		return nil, nil
	}
	addr, err := net.ResolveUDPAddr("udp", address)
	if err != nil {
		return nil, err
	}
	conn, err := net.ListenUDP("udp", addr)
	if err != nil {
		return nil, err
	}
	return &Listener{conn, secret, log}, nil
}

// For returns where a host's kernel sends its log, or nil.
func (l *Listener) For(id fleet.HostID) *wire.Console {
	if l == nil {
		return nil
	}
	port := l.conn.LocalAddr().(*net.UDPAddr).AddrPort().Port()
	return &wire.Console{Port: port, Hello: netconsole.Hello(l.secret, id)}
}

// Run passes the text of each kernel fault to heard until ctx ends. Such a fault may hold a rollout
// but never revert one, because anyone on the network path could have forged it.
func (l *Listener) Run(ctx context.Context, heard func(id fleet.HostID, text string)) {
	if l == nil {
		return
	}
	defer l.Close()
	r := netconsole.Receiver{Secret: l.secret, Heard: func(id fleet.HostID, f crash.Fault) {
		l.log.Warn("host reported a kernel fault over netconsole", "host", id, "signature", f.Signature, "text", f.Text)
		heard(id, f.Text)
	}}
	go l.logLosses(ctx, &r)
	if err := r.Run(ctx, l.conn); err != nil {
		l.log.Error("netconsole receiver stopped; restart the server to receive kernel logs again", "err", err)
	}
}

func (l *Listener) logLosses(ctx context.Context, r *netconsole.Receiver) {
	var lost, unknown uint64
	for range wait.Ticks(ctx, logEvery) {
		if nowLost, nowUnknown := r.Lost.Load(), r.Unknown.Load(); nowLost != lost || nowUnknown != unknown {
			l.log.Warn("netconsole lost log lines, or dropped datagrams from unknown senders", "lines_lost", nowLost-lost, "datagrams_dropped", nowUnknown-unknown)
			lost, unknown = nowLost, nowUnknown
		}
	}
}

// Close releases the port.
func (l *Listener) Close() {
	if l != nil {
		_ = l.conn.Close() // nothing is written
	}
}
