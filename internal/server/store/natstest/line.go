package natstest

import (
	"net"
	"sync"
	"testing"
)

// Line is a way to another address that can be cut: what is sent then waits, and nobody
// is told, as with a cable that somebody pulls.
type Line struct {
	Addr string

	to   string
	mu   sync.Mutex // guards cut
	cut  bool
	heal *sync.Cond
}

// NewLine leads to an address until the test ends.
func NewLine(t testing.TB, to string) *Line {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	line := &Line{Addr: l.Addr().String(), to: to}
	line.heal = sync.NewCond(&line.mu)
	t.Cleanup(func() { line.Cut(false); l.Close() })
	go line.accept(l)
	return line
}

// Cut cuts the line, or mends it.
func (l *Line) Cut(cut bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut = cut
	l.heal.Broadcast()
}

func (l *Line) wait() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.cut {
		l.heal.Wait()
	}
}

func (l *Line) accept(from net.Listener) {
	for {
		a, err := from.Accept()
		if err != nil {
			return
		}
		go l.connect(a)
	}
}

func (l *Line) connect(a net.Conn) {
	l.wait()
	b, err := net.Dial("tcp", l.to)
	if err != nil {
		a.Close()
		return
	}
	go l.copy(a, b)
	l.copy(b, a)
}

func (l *Line) copy(to, from net.Conn) {
	defer to.Close()
	defer from.Close()
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		l.wait()
		if n > 0 {
			if _, err := to.Write(buffer[:n]); err != nil {
				return
			}
		}
		if err != nil {
			return
		}
	}
}
