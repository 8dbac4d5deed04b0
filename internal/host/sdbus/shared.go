package sdbus

import (
	"context"
	"errors"
	"sync"
	"time"
)

// linger is how long an unused connection stays open. A new one costs systemd as much as a hundred calls, and requests come
// in bursts. But systemd also sends all its signals to each connection, hundreds of them in a reload.
const linger = 300 * time.Millisecond

// line is the connection that the requests to one Manager share. systemd answers one at a time anyway.
type line struct {
	turn   chan struct{} // held during a request; guards the rest
	conn   *conn
	hangUp *time.Timer
}

// lines has the line of each Manager.
var lines sync.Map

var errBusy = errors.New("systemd has not answered an earlier request")

// request calls f with a connection on which systemd has just answered.
func (m Manager) request(ctx context.Context, f func(*conn) error) error {
	stored, _ := lines.LoadOrStore(m, &line{turn: make(chan struct{}, 1)})
	l := stored.(*line)
	select {
	case l.turn <- struct{}{}:
		defer l.release()
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(replyLimit):
		return errBusy
	}
	if l.conn != nil && l.conn.during(ctx, (*conn).ping) != nil { // systemd is executed anew after its own update
		l.close()
	}
	if l.conn == nil {
		c, err := m.dial(ctx)
		if err != nil {
			return err
		}
		l.conn = c
	}
	if ctx.Err() != nil { // f could not tell a call that was never sent from one without a reply
		return context.Cause(ctx)
	}
	return l.conn.during(ctx, f)
}

func (c *conn) ping() error {
	_, err := c.exchange(call{managerPath, "org.freedesktop.DBus.Peer", "Ping", "", func(*encoder) {}})
	return err
}

func (l *line) release() {
	if l.conn != nil && l.conn.broken {
		l.close()
	}
	if l.hangUp == nil {
		l.hangUp = time.AfterFunc(linger, l.closeUnused)
	}
	l.hangUp.Reset(linger)
	<-l.turn
}

func (l *line) closeUnused() {
	l.turn <- struct{}{}
	l.close()
	<-l.turn
}

func (l *line) close() {
	if l.conn != nil {
		l.conn.close()
		l.conn = nil
	}
}
