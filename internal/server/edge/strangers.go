package edge

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/quota"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// strangers is what one address may ask for before anybody there has proven who
// it is: handshakes and HTTPS requests. Whoever proves it gets back what it
// took, so that ten thousand hosts behind one address lack nothing.
func strangers() *quota.Meter { return quota.New(quota.Rate{Burst: 4000, PerSecond: 50}) }

// known is the same for each host, person and key.
func known() *quota.Meter { return strangers() }

// proofReturns is more than any way to a proof takes: a handshake, a nonce and a request.
const proofReturns = 4

// Grants says whether an address may ask for one thing more.
func (e *Edge) Grants(remote string) bool {
	return e.strangers.Take(quota.Address(remote), 1, time.Now())
}

// GrantsKnown says the same of who belongs here. Strangers have no part in that.
func (e *Edge) GrantsKnown(who string) bool { return e.known.Take(who, 1, time.Now()) }

// Proven notes that somebody at an address has shown to belong here.
func (e *Edge) Proven(remote string) {
	e.strangers.Give(quota.Address(remote), proofReturns, time.Now())
}

// proofs is how often one host may give its address back what it took, by joining
// or renewing. An honest one does it a few times in a month; beyond that, the
// address pays like a stranger's.
func proofs() *quota.Meter { return quota.New(quota.Rate{Burst: 10, PerSecond: 1. / 60}) }

// Returned notes that a host has proven itself over HTTPS.
func (e *Edge) Returned(id fleet.HostID, remote net.Addr) {
	if e.proofs.Take(string(id), 1, time.Now()) {
		e.Proven(remote.String())
	}
}

// greet turns a handshake down before it costs anything. Who says that he belongs here
// has his own account, whatever strangers at his address do. A host waits for its
// turn, which is to be ended once the handshake is computed. mark is for a browser's tickets.
func (e *Edge) greet(hello *tls.ClientHelloInfo, conf *tls.Config) (end func(), mark string, err error) {
	host := wire.Greeter(hello.SupportedProtos, e.isEnrolled)
	who := cmp.Or(host, e.keyIn(hello.SupportedProtos))
	if who == "" && e.cfg.Public.Proxies.Trusts(hello.Conn.RemoteAddr().String()) {
		return func() {}, "", nil // its requests are limited by client address instead
	}
	if v, ok := hello.Conn.(*visitor); ok {
		if v.guest = who; who == "" {
			if mark = markOf(conf, v.hello); e.regulars.has(mark) {
				who = mark
			}
		}
		if v.mark, v.hello = mark, nil; who != "" {
			v.from.Store(&who) // who is known does not count with the strangers at his address
		}
	}
	if who != "" && !e.GrantsKnown(who) || who == "" && !e.Grants(hello.Conn.RemoteAddr().String()) {
		return nil, "", errors.New("too many handshakes from this address")
	}
	if host == "" {
		return func() {}, mark, nil
	}
	end, err = e.turns.take(hello.Context(), host)
	return end, "", err
}

// GrantsRequest reports whether a request is within its client's rate limit. who is the person or
// key that it authenticates as, if any, and until the end of that person's session.
func (e *Edge) GrantsRequest(r *http.Request, who string, until time.Time) bool {
	v := visitorOf(r)
	if !until.IsZero() && v.mark != "" {
		e.regulars.add(v.mark, until)
		v.from.Store(&v.mark)
	}
	if who = cmp.Or(who, v.guest); who != "" {
		return e.GrantsKnown(who)
	}
	return e.Grants(r.RemoteAddr)
}

// Room is how many connections each listener may hold. The rest of the
// process's descriptors is left to the store and the bundles.
type Room struct{ Hosts, HTTPS, Operators int }

// room shares out the descriptors that the process may have.
func room() (Room, error) {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return Room{}, fmt.Errorf("read the open file limit: %w", err)
	}
	files := int(min(limit.Cur, 1<<20))
	https := min(1024, files/16)
	reserve := max(128, files/16)
	operators := min(256, files/16)
	r := Room{HTTPS: https, Operators: operators, Hosts: files - reserve - 2*https - operators} // each HTTPS request may have a bundle open
	if r.Hosts < 64 {
		return r, fmt.Errorf("the open file limit of %d is too low: raise it to 1024 or more (ulimit -n, or LimitNOFILE in systemd)", files)
	}
	return r, nil
}
