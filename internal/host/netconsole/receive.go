package netconsole

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/host/crash"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const greeting = "afloat: the last words of this host go to its server: "

// Hello is the line by which a host makes itself known: whoever has not the server's secret cannot
// make one, and it tells where the host's log comes from, through whatever address translation.
func Hello(secret []byte, host fleet.HostID) string {
	return greeting + string(host) + " " + sign(secret, host)
}

func sign(secret []byte, host fleet.HostID) string {
	mac := hmac.New(sha256.New, secret)
	_, _ = fmt.Fprintf(mac, "netconsole %s", host) // it never fails
	return hex.EncodeToString(mac.Sum(nil))[:24]
}

// Receiver takes kernel logs of many hosts. What does not come from where a host has made itself known is
// counted and dropped.
type Receiver struct {
	Secret []byte
	// Heard is told of each fault that a host's kernel has written of.
	Heard func(fleet.HostID, crash.Fault)
	// Read, if it is there, is told of each line, and whoever sends is heard and known by its address: to
	// be read by people, never evidence.
	Read     func(fleet.HostID, crash.Line)
	Unknown  atomic.Uint64 // datagrams of strangers
	Lost     atomic.Uint64 // lines, by their numbers
	speakers map[netip.AddrPort]*speaker
	places   map[fleet.HostID][]netip.AddrPort // from where each speaks, the newest last
}

type speaker struct {
	host   fleet.HostID
	faults crash.Parser
	last   time.Time
	seq    uint64 // of the last line
	pieces []byte // of a line that is not whole yet
}

const (
	maxSpeakers = 1 << 17 // some 40 MB; the one that was silent for longest makes room
	maxDatagram = 2048    // the kernel cuts at 1000
	maxOfHost   = 2       // places from which one host is heard
	maxLine     = 1000    // of a fault, in bytes
	quiet       = time.Second
)

// Run receives until ctx ends.
func (r *Receiver) Run(ctx context.Context, conn *net.UDPConn) error {
	_ = conn.SetReadBuffer(8 << 20) // as much as the system gives
	stop := context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	r.speakers, r.places = map[netip.AddrPort]*speaker{}, map[fleet.HostID][]netip.AddrPort{}
	buf := make([]byte, maxDatagram)
	for swept := time.Now(); ctx.Err() == nil; {
		now := time.Now()
		if now.Sub(swept) >= quiet {
			r.sweep(now)
			swept = now
		}
		if ctx.Err() == nil {
			_ = conn.SetReadDeadline(now.Add(quiet))
		}
		n, from, err := conn.ReadFromUDPAddrPort(buf)
		switch {
		case err == nil:
			r.take(from, buf[:n], now)
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("receive kernel logs: %w", err)
		}
	}
	return nil
}

// sweep completes faults after which nothing more comes.
func (r *Receiver) sweep(now time.Time) {
	for _, s := range r.speakers {
		if now.Sub(s.last) >= quiet {
			s.pieces = nil // the rest is lost
			r.tell(s, s.faults.Flush())
		}
	}
}

func (r *Receiver) tell(s *speaker, f *crash.Fault) {
	if f != nil && f.Kind == wire.CrashOops {
		r.Heard(s.host, *f)
	}
}

// take is one datagram: "6.1.0,4,419,5085627,-;text\n key=value...", of which the release may be missing.
func (r *Receiver) take(from netip.AddrPort, data []byte, now time.Time) {
	if head, _, ok := bytes.Cut(data, []byte(",")); ok && bytes.ContainsRune(head, '.') {
		data = data[len(head)+1:]
	}
	if r.Read != nil {
		r.read(from, data, now)
		return
	}
	line, seq, kernel, ok := crash.Record(data)
	s := r.speakers[from]
	if ok && strings.HasPrefix(line.Text, greeting) {
		if host, known := r.greets(line.Text); known {
			r.admit(from, host, now)
		}
		return
	}
	if s == nil || !ok {
		r.Unknown.Add(1)
		return
	}
	r.hear(s, line, seq, kernel, now)
}

func (r *Receiver) hear(s *speaker, line crash.Line, seq uint64, kernel bool, now time.Time) {
	if s.seq != 0 && seq > s.seq+1 {
		r.Lost.Add(seq - s.seq - 1)
	}
	if s.last = now; seq != 0 { // else it came without a number
		s.seq = seq
	}
	if r.Read != nil {
		r.Read(s.host, line)
	}
	line.Text = line.Text[:min(len(line.Text), maxLine)]
	if kernel { // else a program of the host has written it
		r.tell(s, s.faults.Add(line))
	}
}

// greets reads whose log comes from there.
func (r *Receiver) greets(text string) (fleet.HostID, bool) {
	id, signature, _ := strings.Cut(strings.TrimPrefix(text, greeting), " ")
	host := fleet.HostID(id)
	return host, hmac.Equal([]byte(strings.TrimSpace(signature)), []byte(sign(r.Secret, host)))
}

// admit hears a host from one more place. A kernel sends from a port that only root may use. A user of
// the host may repeat its greeting from another: that counts only as long as no kernel does better,
// as behind an address translation.
func (r *Receiver) admit(from netip.AddrPort, host fleet.HostID, now time.Time) {
	ofRoot := func(at netip.AddrPort) bool { return at.Port() < 1024 }
	if !ofRoot(from) && slices.ContainsFunc(r.places[host], ofRoot) {
		return
	}
	for _, at := range slices.Clone(r.places[host]) {
		if ofRoot(from) && !ofRoot(at) {
			r.forget(at)
		}
	}
	if s := r.speakers[from]; s != nil && s.host != host {
		r.forget(from)
	}
	if r.speakers[from] == nil {
		if len(r.speakers) >= maxSpeakers {
			r.forget(longest(r.speakers))
		}
		if at := r.places[host]; len(at) >= maxOfHost {
			r.forget(at[0])
		}
		r.places[host] = append(r.places[host], from)
	}
	r.speakers[from] = &speaker{host: host, last: now}
}

// longest is from where nothing was heard for longest.
func longest(of map[netip.AddrPort]*speaker) (oldest netip.AddrPort) {
	for at, s := range of {
		if o := of[oldest]; o == nil || s.last.Before(o.last) {
			oldest = at
		}
	}
	return oldest
}

func (r *Receiver) forget(at netip.AddrPort) {
	host := r.speakers[at].host
	delete(r.speakers, at)
	r.places[host] = slices.DeleteFunc(r.places[host], func(a netip.AddrPort) bool { return a == at })
	if len(r.places[host]) == 0 {
		delete(r.places, host)
	}
}
