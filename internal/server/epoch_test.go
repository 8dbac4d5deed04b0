package server

import (
	"crypto/ed25519"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// TestClaimsDriveNoEpoch: what hosts merely say moves nothing, also when all say it.
func TestClaimsDriveNoEpoch(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	before := s.lease.Epoch()
	for range 3 {
		s.join(t, enrol.TokenOptions{}).say(t, func(r *wire.Report) { r.Epoch = 1000 })
	}
	g := s.join(t, enrol.TokenOptions{})
	g.say(t, nil)
	if d, _ := g.orders(t); d.Epoch != before {
		t.Errorf("epoch %d after %d", d.Epoch, before)
	}
}

// shows asks for orders with one that a key signed for a host, as proof of its epoch.
func (g *guest) shows(t *testing.T, key ed25519.PrivateKey, host fleet.HostID, epoch uint64) {
	t.Helper()
	signed, err := wire.Sign(key, wire.ContextDesired, wire.Desired{Version: wire.Version, Host: host, Epoch: epoch, Generation: 1})
	if err != nil {
		t.Fatal(err)
	}
	body, err := json.Marshal(wire.OrdersRequest{Accepted: &signed})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := g.nc.Request(wire.OrdersSubject(g.id), body, 20*time.Second); err != nil {
		t.Fatal(err)
	}
}

// TestProvenEpoch: one host's proof is enough, if this server's own key signed it
// for that host.
func TestProvenEpoch(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	g := s.join(t, enrol.TokenOptions{})
	s.join(t, enrol.TokenOptions{})
	other := s.join(t, enrol.TokenOptions{})
	_, forged, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	g.shows(t, forged, g.id, 500)
	g.shows(t, s.identity.OrdersKey(), other.id, 600)
	g.shows(t, s.identity.OrdersKey(), g.id, 1<<63)
	s.trail(t, "host.epoch", func(r audit.Record) bool { return r.Outcome == audit.Refused })
	g.shows(t, s.identity.OrdersKey(), g.id, 40)
	polltest.Until(t, "the server to reconcile", func() bool {
		d, _ := g.orders(t)
		return d.Epoch == 41
	})
	g.shows(t, s.identity.OrdersKey(), g.id, 50) // too soon
	g.say(t, nil)
	if d, _ := g.orders(t); d.Epoch != 41 {
		t.Errorf("epoch %d at once after another", d.Epoch)
	}
}

// TestGenerationsAreBounded: a host that claims ever higher ones fills no log.
func TestGenerationsAreBounded(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	g := s.join(t, enrol.TokenOptions{})
	for n := range uint64(60) {
		g.say(t, func(r *wire.Report) { r.Generation = 1000 * (n + 1) })
	}
	d, _ := g.orders(t)
	if d.Generation > 9001 {
		t.Errorf("the server followed to generation %d", d.Generation)
	}
}

// A disk that loses the record of the epochs costs no start: the rollout log
// knows how far they were.
func TestLostEpochRecord(t *testing.T) {
	dir := t.TempDir()
	start(t, dir, nil).stop()
	s := start(t, dir, nil)
	before := s.lease.Epoch()
	s.stop()
	files, err := filepath.Glob(filepath.Join(dir, "jetstream/jetstream/*/streams/AFLOAT_LEAD/msgs/*.blk"))
	if err != nil || len(files) != 1 {
		t.Fatal(files, err)
	}
	if err := os.Truncate(files[0], 0); err != nil {
		t.Fatal(err)
	}
	if s = start(t, dir, nil); s.lease.Epoch() <= before {
		t.Errorf("epoch %d after %d", s.lease.Epoch(), before)
	}
}
