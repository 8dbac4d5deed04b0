package server

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/store"
)

func TestListIsNotStoredButItsAgeIs(t *testing.T) {
	t.Parallel()
	m, dir := &machine{wall: time.Now(), up: time.Hour}, t.TempDir()
	tune := func(c *Config) { c.clock = m.clock("a") }
	s := start(t, dir, tune)
	curl := packages.Package{Name: "curl", Arch: "amd64", Version: "2"}
	list := &packages.List{Format: packages.Deb, Updates: []packages.Update{{Package: curl, Installed: "1"}}}
	seen := s.clock.Now()
	s.join(t, enrol.TokenOptions{}).say(t, func(r *wire.Report) { r.Updates = wire.Updates{Digest: list.Digest(), List: list} })
	var reports []store.LastReport
	polltest.Until(t, "the report and the ages to be stored", func() bool {
		_, err := s.store.LoadUpdateFile(t.Context(), store.FirstSeen)
		reports, _ = s.store.Reports(t.Context())
		return err == nil && len(reports) == 1
	})
	if u := reports[0].Report.Updates; u.List != nil || u.Digest != list.Digest() {
		t.Errorf("stored %+v, want only the digest", u)
	}
	s.stop()
	m.pass(time.Hour, 24*time.Hour)
	s = start(t, dir, tune)
	got, err := ask(t.Context(), s.Server, func(o *owner) (time.Time, error) { return o.view.Updates.FirstSeen(list.Platform, curl), nil })
	if err != nil || !got.Equal(seen) {
		t.Errorf("first seen at %v after a restart (%v), want %v", got, err, seen)
	}
}

// Simulate enrols host number i unless it is known, and takes its report as if it came from the network.
// It is for the tests whose imports keep them outside of this package.
func (s *Server) Simulate(ctx context.Context, i int, labels fleet.Labels, r wire.Report) error {
	r.Version, r.Host, r.Boot, r.Kernel, r.Mode, r.Phase = wire.Version, hostN(i), "boot-1", testKernel, fleet.ModeAct, wire.PhaseIdle
	data, err := json.Marshal(r)
	if err == nil {
		r, err = wire.DecodeReport(data)
	}
	if err != nil {
		return err
	}
	return tell(ctx, s, func(o *owner) {
		if o.hosts.Host(r.Host) == nil {
			o.hosts.Set(enrol.Registration{Host: r.Host, Name: r.Name, Labels: labels, Mode: fleet.ModeAct})
		}
		o.hosts.Heard(r.Host, r, s.clock.Now())
	})
}
