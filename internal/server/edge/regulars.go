package edge

import (
	"crypto/rand"
	"crypto/tls"
	"sync"
	"time"

	"golang.org/x/crypto/cryptobyte"
)

// regulars are browsers in which somebody has signed in. Each has a mark in its session tickets, so that
// the server knows it again before a handshake costs anything, whatever strangers at its address do. A mark gives no rights.
type regulars struct {
	mu    sync.Mutex
	until map[string]time.Time // by mark
}

// mostRegulars bounds them: a browser has a few marks, as it opens some connections at once.
const mostRegulars = 10_000

func newRegulars() *regulars { return &regulars{until: map[string]time.Time{}} }

func (r *regulars) add(mark string, until time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, there := r.until[mark]; !there && len(r.until) >= mostRegulars {
		r.makeRoom(time.Now())
	}
	r.until[mark] = until
}

// makeRoom forgets those that are over, or else any: it is taken for a stranger until its next request.
func (r *regulars) makeRoom(now time.Time) {
	for mark, until := range r.until {
		if now.After(until) {
			delete(r.until, mark)
		}
	}
	for mark := range r.until {
		if len(r.until) < mostRegulars {
			return
		}
		delete(r.until, mark)
	}
}

func (r *regulars) has(mark string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Now().Before(r.until[mark])
}

// markOf is the mark in the ticket that a browser shows, or a new one.
func markOf(conf *tls.Config, hello []byte) string {
	if s, err := conf.DecryptTicket(ticketIn(hello), tls.ConnectionState{}); err == nil && s != nil && len(s.Extra) == 1 {
		return string(s.Extra[0])
	}
	return rand.Text()
}

// marking puts a mark into the tickets that a connection gets.
func marking(conf *tls.Config, mark string) func(tls.ConnectionState, *tls.SessionState) ([]byte, error) {
	return func(c tls.ConnectionState, s *tls.SessionState) ([]byte, error) {
		s.Extra = [][]byte{[]byte(mark)}
		return conf.EncryptTicket(c, s)
	}
}

// extPreSharedKey is the extension that has tickets (RFC 8446, 4.2.11).
const extPreSharedKey = 41

// ticketIn is the first ticket in a ClientHello as it comes on the line, nil for none.
func ticketIn(record []byte) (ticket []byte) {
	var hello, extensions, skip cryptobyte.String
	s := cryptobyte.String(record)
	if !s.Skip(5+1) || !s.ReadUint24LengthPrefixed(&hello) || !hello.Skip(2+32) || // record and message, version and random
		!hello.ReadUint8LengthPrefixed(&skip) || !hello.ReadUint16LengthPrefixed(&skip) || !hello.ReadUint8LengthPrefixed(&skip) || // session, suites, compression
		!hello.ReadUint16LengthPrefixed(&extensions) {
		return nil
	}
	for !extensions.Empty() {
		var kind uint16
		var data, tickets, first cryptobyte.String
		if !extensions.ReadUint16(&kind) || !extensions.ReadUint16LengthPrefixed(&data) {
			return nil
		}
		if kind == extPreSharedKey && data.ReadUint16LengthPrefixed(&tickets) && tickets.ReadUint16LengthPrefixed(&first) {
			return first
		}
	}
	return nil
}
