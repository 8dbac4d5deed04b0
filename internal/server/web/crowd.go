package web

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/base/quota"
)

// crowded is a listener that holds at most so many connections at once. Those of
// the address, or the user, with the most give way, the idlest first.
type crowded struct {
	net.Listener
	most int
	who  func(net.Conn) string // an address, or a user of this machine
	// greets: those who call shake hands, and may say who they are.
	greets bool

	mu   sync.Mutex // guards what follows
	next uint64
	open []*visitor
}

type visitor struct {
	net.Conn
	id    uint64
	from  atomic.Pointer[string] // whose it is in the crowd: an address's, or that of somebody who is known
	leave func()
	moved atomic.Int64 // when bytes last went either way, or it came

	// The handshake leaves these for the requests that follow on the connection.
	hello []byte // what came first, nil for nobody asks
	guest string // the host that calls, or the key, "" for none
	mark  string // of the browser, "" for none
}

// longestHello is more than browsers send first.
const longestHello = 8 << 10

// Accept implements net.Listener.
func (l *crowded) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	v, from := &visitor{Conn: c}, l.who(c)
	v.from.Store(&from)
	if l.greets {
		v.hello = make([]byte, 0, 2<<10)
	}
	v.moved.Store(time.Now().UnixNano())
	v.leave = sync.OnceFunc(func() { l.left(v) })
	for _, over := range l.came(v) {
		over.Close()
	}
	return v, nil
}

func peerAddress(c net.Conn) string { return quota.Address(c.RemoteAddr().String()) }

// peerUser is the uid at the other end, "" if the kernel does not tell it.
func peerUser(c net.Conn) string {
	uid, err := peerUID(c)
	if err != nil {
		return "" // serve refuses it
	}
	return strconv.FormatUint(uint64(uid), 10)
}

// came notes a visitor and returns those that must go.
func (l *crowded) came(v *visitor) (over []*visitor) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.next++
	v.id = l.next
	l.open = append(l.open, v)
	if len(l.open) <= l.most {
		return nil
	}
	idle := make(map[uint64]int64, len(l.open)) // one reading: they move while they are sorted
	for _, o := range l.open {
		idle[o.id] = o.moved.Load()
	}
	slices.SortFunc(l.open, func(a, b *visitor) int { return cmp.Or(cmp.Compare(idle[a.id], idle[b.id]), cmp.Compare(a.id, b.id)) })
	conns := make([]quota.Conn, len(l.open))
	for i, o := range l.open {
		conns[i] = quota.Conn{ID: o.id, Address: *o.from.Load()}
	}
	leave := quota.Crowd(conns, l.most-l.most/16) // some at once: a flood does not sort them for each that comes
	for _, o := range l.open {
		if slices.Contains(leave, o.id) {
			over = append(over, o)
		}
	}
	return over
}

func (l *crowded) left(v *visitor) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open = slices.DeleteFunc(l.open, func(o *visitor) bool { return o == v })
}

// Host implements edge.Guest: who is known does not count with the strangers at his address.
func (v *visitor) Host(who string) {
	v.guest, v.hello = who, nil
	v.from.Store(&who)
}

// Hello implements edge.Browser.
func (v *visitor) Hello() []byte { return v.hello }

// Marked implements edge.Browser.
func (v *visitor) Marked(mark string, known bool) {
	if v.mark, v.hello = mark, nil; known {
		v.from.Store(&mark)
	}
}

type visitorKey struct{}

// visitorContext lets the requests on a connection know whose it is.
func visitorContext(ctx context.Context, c net.Conn) context.Context {
	if t, ok := c.(*tls.Conn); ok {
		c = t.NetConn()
	}
	return context.WithValue(ctx, visitorKey{}, c)
}

// visitorOf is whose connection a request came on, nobody's in some tests.
func visitorOf(r *http.Request) *visitor {
	if v, ok := r.Context().Value(visitorKey{}).(*visitor); ok {
		return v
	}
	return &visitor{}
}

// Read implements net.Conn.
func (v *visitor) Read(b []byte) (int, error) {
	n, err := v.Conn.Read(b)
	if v.hello != nil && len(v.hello) < longestHello {
		v.hello = append(v.hello, b[:n]...)
	}
	return v.note(n, err)
}

// Write implements net.Conn.
func (v *visitor) Write(b []byte) (int, error) { return v.note(v.Conn.Write(b)) }

func (v *visitor) note(n int, err error) (int, error) {
	if n > 0 {
		v.moved.Store(time.Now().UnixNano())
	}
	return n, err
}

// Close implements net.Conn.
func (v *visitor) Close() error {
	v.leave()
	return v.Conn.Close()
}
