package attack

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// replies are about the subject that a host names for the server's answer.
func replies() []Attack {
	return []Attack{
		{Name: "delete the audit trail through a reply subject", Try: func(t *testing.T, w *World) string {
			x := w.Thief(api.CreateTokenRequest{})
			return x.answered(w, "$JS.API.STREAM.DELETE.AFLOAT_AUDIT", "the audit trail is gone")
		}},
		{Name: "write into the rollout log through a reply subject", Try: func(t *testing.T, w *World) string {
			x := w.Thief(api.CreateTokenRequest{})
			return x.answered(w, "afloat.log.events", "the server does not start any more")
		}},
		{Name: "rewrite a join token through a reply subject", Try: func(t *testing.T, w *World) string {
			made := w.Token(api.CreateTokenRequest{})
			x := w.Thief(api.CreateTokenRequest{})
			return x.answered(w, "$KV.AFLOAT_TOKENS."+made.ID, "the server cannot read its tokens")
		}},
		{Name: "undo a revocation through a reply subject", Try: undoRevocation},
		{Name: "speak for another host through a reply subject", Try: speakThrough},
		{Name: "send another host an answer", Try: answerAnother},
	}
}

func undoRevocation(_ *testing.T, w *World) string {
	x, gone := w.Thief(api.CreateTokenRequest{}), w.Thief(api.CreateTokenRequest{})
	w.check(w.Post(api.PathHostRevoke, api.IDRequest{ID: string(gone.ID)}, nil))
	if got := x.answered(w, "$JS.API.STREAM.PURGE.KV_AFLOAT_HOSTS", "the hosts are gone"); got != "" {
		return got
	}
	if _, err := w.Connect(gone); err == nil {
		return "a revoked host is back"
	}
	return ""
}

// speakThrough makes the server publish as a host that is dead.
func speakThrough(_ *testing.T, w *World) string {
	x, dead := w.Thief(api.CreateTokenRequest{}), w.Thief(api.CreateTokenRequest{})
	w.check(dead.Say(nil))
	dead.NC.Close()
	before := w.host(dead).Seen
	w.check(x.NC.PublishRequest(wire.OrdersSubject(x.ID), wire.BeatSubject(dead.ID), nil))
	w.check(x.Say(nil))
	w.check(x.Ask())
	w.check(x.Say(nil))
	if w.host(dead).Seen.After(before) {
		return "a dead host seems alive"
	}
	return ""
}

func answerAnother(_ *testing.T, w *World) string {
	x, other := w.Thief(api.CreateTokenRequest{}), w.Thief(api.CreateTokenRequest{})
	heard := make(chan *nats.Msg, 16) // more than the server could send here
	_, err := other.NC.ChanSubscribe("afloat.down."+string(other.ID)+".>", heard)
	w.check(err)
	w.check(other.NC.Flush())
	w.check(x.NC.PublishRequest(wire.OrdersSubject(x.ID), "afloat.down."+string(other.ID)+".orders", nil))
	w.check(x.Ask())
	w.check(other.Ask())
	select {
	case m := <-heard:
		if strings.HasSuffix(m.Subject, ".orders") {
			return "another host got the thief's orders"
		}
	default:
	}
	return ""
}

// Ask requests orders as an agent does, and waits for them.
func (x *Thief) Ask() error {
	_, err := x.NC.Request(wire.OrdersSubject(x.ID), nil, 20*time.Second)
	return err
}

// host is what the operator sees of a thief's host.
func (w *World) host(x *Thief) api.Host {
	w.t.Helper()
	var hosts []api.Host
	w.check(w.Get(api.PathHosts, url.Values{"select": {"host=" + string(x.ID)}}, &hosts))
	if len(hosts) != 1 {
		w.t.Fatalf("%d hosts with the id %s", len(hosts), x.ID)
	}
	return hosts[0]
}

// answered asks for orders and reports with somebody else's reply subject.
func (x *Thief) answered(w *World, reply, got string) string {
	w.t.Helper()
	before := w.records()
	w.check(x.NC.PublishRequest(wire.OrdersSubject(x.ID), reply, nil))
	w.check(x.NC.PublishRequest(wire.ReportSubject(x.ID), reply, x.Report(nil)))
	w.check(x.NC.FlushTimeout(10 * time.Second))
	w.check(x.Say(nil)) // the server has taken what came before
	// The store works through what it was asked a little later.
	if polltest.Within(200*time.Millisecond, polltest.Interval, func() bool { return w.records() < before }) || !w.Restarts() {
		return got
	}
	return ""
}

// records is how many records the audit trail has.
func (w *World) records() int {
	w.t.Helper()
	var page api.AuditPage
	if w.Get(api.PathAudit, url.Values{"after": {"0"}, "limit": {"1000"}}, &page) != nil {
		return 0
	}
	return len(page.Records)
}
