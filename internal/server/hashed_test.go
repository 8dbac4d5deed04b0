package server

import (
	"crypto"
	"crypto/ed25519"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// A host keeps its last order, so an agent that is downgraded would get the bundle again.
func TestOldAgentIsNotSentHashSignedFiles(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	_, key, err := ed25519.GenerateKey(nil)
	check(t, err)
	external := struct{ crypto.Signer }{key}
	file, err := bundle.Seal(external, bundle.Manifest{Kind: bundle.KindLive, Name: "p", Module: "p", Kernel: testKernel,
		Sources: []bundle.Source{{Diff: strings.Repeat("x", 5000)}}}, nil)
	check(t, err)
	_, err = s.AddBundle(t.Context(), operator, file)
	check(t, err)
	w := bundle.Withdrawals{Counter: 1}
	for i := range byte(100) {
		w.Withdraw(bundle.DigestOf([]byte{i}))
	}
	list, err := bundle.SealWithdrawals(external, w)
	check(t, err)
	_, _, err = s.AddWithdrawals(t.Context(), operator, list)
	check(t, err)

	g := s.join(t, enrol.TokenOptions{Mode: fleet.ModeAct})
	g.say(t, func(r *wire.Report) {
		r.Generation, r.Phase = 7, wire.PhaseApplied
		r.Live = []wire.LivePatch{{Name: "p", Enabled: true, Proven: true, Bundle: bundle.DigestOf(file)}}
	})
	orders := func(protocol int) (wire.Desired, []bundle.Digest) {
		m, err := g.nc.RequestMsg(&nats.Msg{Subject: wire.OrdersSubject(g.id), Header: nats.Header{wire.HeaderProtocol: {strconv.Itoa(protocol)}}}, 20*time.Second)
		check(t, err)
		var o wire.Orders
		check(t, wire.Decode(m.Data, &o))
		d, err := wire.OpenDesired(g.reply.ServerKey, o.Desired, g.id)
		check(t, err)
		return d, o.Lists
	}
	polltest.Until(t, "a current agent to get both files", func() bool {
		d, lists := orders(4)
		return d.Live == bundle.DigestOf(file) && d.Mode == fleet.ModeAct && len(lists) == 1
	})
	if d, lists := orders(3); d.Live != "" || d.Mode != fleet.ModeObserve || len(lists) != 0 {
		t.Errorf("an agent with protocol 3 got %+v and the lists %v", d, lists)
	}
}
