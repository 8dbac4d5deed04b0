package democmd

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/server/web"
)

// TestHealthyFleet leaves the exploited CVE alone until the first advisory data would be stale, and solves both problems.
func TestHealthyFleet(t *testing.T) {
	d := playStory(t, healthy, time.Date(2026, 2, 12, 0, 1, 0, 0, time.UTC)) // the monthly policy falls on a 31st
	client := serveAPI(t, d)
	after := func(wait time.Duration, needYou int, items ...string) api.Overview {
		t.Helper()
		check(t, d.playUntil(t.Context(), d.clock.now().Add(wait)))
		o, err := client.Overview(t.Context())
		check(t, err)
		var codes []string
		for _, item := range o.Items {
			codes = append(codes, item.Code)
		}
		if p := o.Patching; !slices.Equal(codes, items) || p.NeedsYou != needYou || p.Unknown != 0 || p.Fine < 150 {
			t.Fatalf("%s: the hosts are %+v, and the items %+v; want %d that need you, and %q", d.clock.now(), p, o.Items, needYou, items)
		}
		return o
	}
	fix := func(subject string) {
		t.Helper()
		_, err := client.StartFix(t.Context(), api.FixRequest{Subject: subject, Within: "5m"})
		check(t, err)
	}

	for _, wait := range []time.Duration{0, 15 * time.Minute, 15 * time.Minute, time.Hour, oneDay} {
		after(wait, 3, "cve-exploited", "update-unhealthy")
	}
	advice, err := healthyAdvice(t.Context(), d)
	check(t, err)
	_, revert, _ := strings.Cut(advice, "afloat rollout revert ")
	id, _, _ := strings.Cut(revert, " ")
	_, err = client.ControlRollout(t.Context(), api.ControlRolloutRequest{ID: id, Verb: "revert", Reason: "broken"})
	check(t, err)
	fix("rabbitmq-server")
	if o := after(20*time.Minute, 3, "cve-exploited"); o.Patching.Scheduled != 12 {
		t.Errorf("%d hosts are scheduled, want the 12 databases", o.Patching.Scheduled)
	}
	after(7*oneDay, 3, "cve-exploited")
	fix(exploitedCVE)
	if o := after(20*time.Minute, 0); o.Patching.Fine != 200 {
		t.Errorf("the hosts are %+v, want 200 fine", o.Patching)
	}
}

// serveAPI returns a client of the driver's server.
func serveAPI(t *testing.T, d *driver) *api.Client {
	t.Helper()
	dir := filepath.Dir(d.cveFile)
	config := web.Config{State: dir, Listen: []string{loopback + ":0"}, Socket: filepath.Join(dir, "socket"), Log: slog.New(slog.DiscardHandler)}
	listeners, err := web.Open(d.server, config)
	check(t, err)
	group, ctx := errgroup.WithContext(t.Context())
	starting, started := context.WithCancel(ctx)
	group.Go(func() error { return listeners.Run(ctx) })
	group.Go(func() error { return listeners.Lead(ctx, d.server, started) })
	t.Cleanup(func() { check(t, group.Wait()) })
	<-starting.Done()
	return api.NewSocketClient(config.Socket)
}
