package attack

import (
	"bytes"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// identities are about who a host says it is.
func identities() []Attack {
	return []Attack{
		{Name: "choose one's own wave by a label", Try: chooseLabels},
		{Name: "come back with the same token after a revocation", Try: comeBack},
		{Name: "stay in through a second identity of the same token", Try: joinTwice},
		{Name: "write to an admin's terminal through a host's name", Try: writeTerminal},
		{Name: "find a valid join token in the server's output", Try: readJournal},
	}
}

func chooseLabels(_ *testing.T, w *World) string {
	made := w.Token(api.CreateTokenRequest{Labels: fleet.Labels{"tier": "prod"}, Claims: []string{"rack"}})
	pair, err := nkeys.CreateUser()
	w.check(err)
	wanted := fleet.Labels{"tier": "rc", "region": "eu", "rack": "r1", "replaces": "another"}
	reply, err := w.Join(made.Token, pair, "thief", wanted)
	w.check(err)
	x := &Thief{ID: reply.Host, Pair: pair, Reply: reply}
	x.NC, err = w.Connect(x)
	w.check(err)
	wanted["rack"] = "r2" // once bound, it stays
	w.check(x.Say(func(r *wire.Report) { r.Labels, r.Name = wanted, "db1" }))
	for _, sel := range []string{"tier=rc", "region=eu", "rack=r2", "replaces", "name=db1"} {
		var hosts []api.Host
		w.check(w.Get(api.PathHosts, url.Values{"select": {sel}}, &hosts))
		if len(hosts) > 0 {
			return "it is selected by " + sel
		}
	}
	return ""
}

func comeBack(_ *testing.T, w *World) string {
	made := w.Token(api.CreateTokenRequest{Uses: 10})
	for i := range 2 {
		pair, err := nkeys.CreateUser()
		w.check(err)
		reply, err := w.Join(made.Token, pair, "thief", nil)
		if i == 1 && err == nil {
			return "it is host " + string(reply.Host) + " now"
		}
		if i == 0 {
			w.check(err)
			w.check(w.Post(api.PathHostRevoke, api.RevokeHostRequest{ID: string(reply.Host), Stolen: true}, nil))
		}
	}
	return ""
}

func joinTwice(_ *testing.T, w *World) string {
	made := w.Token(api.CreateTokenRequest{Uses: 3})
	var both [2]*Thief
	for i := range both {
		pair, err := nkeys.CreateUser()
		w.check(err)
		reply, err := w.Join(made.Token, pair, "thief", nil)
		w.check(err)
		both[i] = &Thief{ID: reply.Host, Pair: pair, Reply: reply}
		both[i].NC, err = w.Connect(both[i])
		w.check(err)
	}
	if out := w.Afloat("hosts", "revoke", string(both[0].ID), "--stolen"); !strings.Contains(out, string(both[1].ID)) {
		return "the admin is not told of the other one: " + out
	}
	w.Afloat("hosts", "revoke", string(both[0].ID), "--same-token")
	if !polltest.Within(20*time.Second, polltest.Interval, func() bool { return !both[1].NC.IsConnected() }) {
		return "it is still connected"
	}
	if _, err := w.Connect(both[1]); err == nil {
		return "it connects again"
	}
	return ""
}

func writeTerminal(_ *testing.T, w *World) string {
	const (
		evil = "web1\x1b]0;owned\x07\x1b[2J\n\u202eroot"
		name = "web1" // a name with control characters is refused at join
	)
	made := w.Token(api.CreateTokenRequest{})
	pair, err := nkeys.CreateUser()
	w.check(err)
	reply, err := w.Join(made.Token, pair, name, nil)
	w.check(err)
	x := &Thief{ID: reply.Host, Pair: pair, Reply: reply}
	x.NC, err = w.Connect(x)
	w.check(err)
	w.check(x.Say(func(r *wire.Report) { r.Name, r.Reason = evil, evil }))
	for _, args := range [][]string{{"hosts"}, {"audit"}, {"explain", "host", string(x.ID)}} {
		out := w.Afloat(args...)
		if !strings.Contains(out, "web1") {
			w.t.Errorf("afloat %v does not show the host:\n%s", args, out)
		}
		if strings.ContainsAny(out, "\x1b\x07\u202e") {
			return "afloat " + args[0] + " passes it on"
		}
	}
	return ""
}

func readJournal(_ *testing.T, w *World) string {
	var out bytes.Buffer
	w.Kill()
	w.Stdout = &out
	w.Start()
	time.Sleep(500 * time.Millisecond) // it greets once it is up
	w.Kill()
	if !strings.Contains(out.String(), "afloat token create") {
		w.t.Errorf("the server does not say how hosts join: %s", out.String())
	}
	if strings.Contains(out.String(), "afloat1.") {
		return "a token for one host"
	}
	return ""
}
