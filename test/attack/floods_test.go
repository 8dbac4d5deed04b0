package attack

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// floods are about one host that asks for more than its share.
func floods() []Attack {
	return []Attack{
		{Name: "fill the audit with invented refusals", Try: func(_ *testing.T, w *World) string {
			x := w.Thief(api.CreateTokenRequest{})
			return x.fills(w, func(n int) {
				w.check(x.NC.Publish(wire.ReportSubject(x.ID), x.Report(func(r *wire.Report) {
					for i := range 32 {
						r.Refusals = append(r.Refusals, wire.Refusal{ID: fmt.Sprintf("r%d-%d", n, i), What: "bundle", Reason: strings.Repeat("x", 900)})
					}
				})))
			})
		}},
		{Name: "fill the audit with broken messages", Try: func(_ *testing.T, w *World) string {
			x := w.Thief(api.CreateTokenRequest{})
			return x.fills(w, func(n int) {
				w.check(x.NC.Publish(wire.ReportSubject(x.ID), x.Report(func(r *wire.Report) { r.Host = fleet.HostID(fmt.Sprint("other", n)) })))
				if n < 90 { // a few more, and the server closes the connection
					w.check(x.NC.Publish(fmt.Sprintf("afloat.up.other%d.report", n), nil))
				}
			})
		}},
		{Name: "fill the server's memory with large reports", Try: fillMemory},
		{Name: "fill the journal with forbidden messages", Try: fillJournal},
		{Name: "flood a subject that nobody listens to", Try: floodUnheard},
		{Name: "open many connections with one identity", Try: manyConnections},
	}
}

// fills sends many messages that each want a record of their own.
func (x *Thief) fills(w *World, send func(int)) string {
	w.t.Helper()
	before := w.records()
	for n := range 120 {
		send(n)
	}
	w.check(x.Ask()) // not beyond its quota, and nothing in its way
	w.check(x.Say(nil))
	more, asked := 0, time.Now()
	polltest.Within(3*time.Second, polltest.Interval, func() bool {
		now := w.records() - before
		quiet := now == more && time.Since(asked) > 200*time.Millisecond
		if now != more {
			more, asked = now, time.Now()
		}
		return quiet || more > 150
	})
	if more > 150 {
		return fmt.Sprintf("%d records", more)
	}
	return ""
}

func floodUnheard(_ *testing.T, w *World) string {
	x := w.Thief(api.CreateTokenRequest{})
	big := make([]byte, 200<<10)
	for range 150 {
		for range 50 {
			if x.NC.Publish("afloat.up."+string(x.ID)+".x", big) != nil {
				return ""
			}
		}
		if time.Sleep(20 * time.Millisecond); !x.NC.IsConnected() {
			return ""
		}
	}
	return "nobody stops it"
}

func fillMemory(_ *testing.T, w *World) string {
	x := w.Thief(api.CreateTokenRequest{})
	report := x.Report(func(r *wire.Report) {
		for i := range 32 {
			r.Crashes = append(r.Crashes, wire.Crash{ID: fmt.Sprint(i), Kind: wire.CrashWarning, Boot: r.Boot, Text: strings.Repeat("x", 6000)})
		}
	})
	before, most := w.Memory(), int64(0)
	var senders sync.WaitGroup
	for range 4 {
		nc, err := w.Connect(x)
		if err != nil {
			continue
		}
		senders.Go(func() {
			for range 1500 {
				if nc.Publish(wire.ReportSubject(x.ID), report) != nil {
					return
				}
			}
			_ = nc.FlushTimeout(10 * time.Second) // the server may have closed it
		})
	}
	done := make(chan struct{})
	go func() { senders.Wait(); close(done) }()
	polltest.Within(20*time.Second, polltest.Interval, func() bool {
		most = max(most, w.Memory())
		select {
		case <-done:
			return true
		default:
			return false
		}
	})
	if grown := (most - before) >> 20; grown > 300 {
		return fmt.Sprintf("%d MB of memory", grown)
	}
	if !w.Answers() {
		return "the server does not answer"
	}
	return ""
}

func fillJournal(_ *testing.T, w *World) string {
	w.Kill()
	w.Stderr = &counter{}
	w.Start()
	x := w.Thief(api.CreateTokenRequest{})
	for n := range 20000 {
		if x.NC.Publish(fmt.Sprintf("$JS.API.%d", n), nil) != nil {
			break // the server has closed it
		}
	}
	_ = x.NC.FlushTimeout(5 * time.Second)
	if !w.Answers() {
		return "the server does not answer"
	}
	if n := w.Stderr.(*counter).n.Load(); n > 100<<10 {
		return fmt.Sprintf("%d KB in the journal", n>>10)
	}
	return ""
}

// counter counts what is written.
type counter struct{ n atomic.Int64 }

func (c *counter) Write(p []byte) (int, error) { c.n.Add(int64(len(p))); return len(p), nil }

func manyConnections(_ *testing.T, w *World) string {
	x := w.Thief(api.CreateTokenRequest{})
	var open []*nats.Conn
	for range 30 {
		if nc, err := w.Connect(x); err == nil {
			open = append(open, nc)
		}
	}
	alive := func() (n int) {
		for _, nc := range open {
			if nc.IsConnected() {
				n++
			}
		}
		return n
	}
	if !polltest.Within(20*time.Second, polltest.Interval, func() bool { return alive() <= 3 }) {
		return fmt.Sprintf("%d connections", alive())
	}
	return ""
}
