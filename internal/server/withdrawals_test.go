package server

import (
	"crypto/ed25519"
	"testing"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// What a publisher takes back comes off also where the server has never known it: it
// was restored from a backup, and its hosts were taken over with what they run.
func TestPublisherTakesBackWhatNobodyKnows(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	bad := bundle.DigestOf([]byte("bad"))
	runs := func(g *guest) {
		g.say(t, func(r *wire.Report) {
			r.Generation, r.Phase = 7, wire.PhaseApplied
			r.Live = []wire.LivePatch{{Name: "bad", Enabled: true, Proven: true, Bundle: bad}}
		})
	}
	comesOff := func(g *guest) {
		t.Helper()
		polltest.Until(t, "the order to take it off", func() bool { d, _ := g.orders(t); return d.Generation >= 8 && d.Live == "" })
	}
	g := s.join(t, enrol.TokenOptions{Mode: fleet.ModeAct})
	runs(g)
	polltest.Until(t, "the server to know what it runs", func() bool { d, _ := g.orders(t); return d.Generation == 8 && d.Live == bad })
	file, err := bundle.SealWithdrawals(key, bundle.Withdrawals{Counter: 1, Bundles: []bundle.Digest{bad}})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.AddWithdrawals(t.Context(), operator, file); err != nil {
		t.Fatal(err)
	}
	comesOff(g)

	dir := s.dir
	s.stop()
	s = start(t, dir, nil)
	late := s.join(t, enrol.TokenOptions{Mode: fleet.ModeAct})
	runs(late)
	comesOff(late)
}
