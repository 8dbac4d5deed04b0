package democmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/sim"
)

// The history advances in steps that grow while nothing happens.
const (
	busyStep = 20 * time.Second // while hosts act
	// exactStep applies to the last package updates, because forecasts use the times that the server has measured.
	exactStep = 2 * time.Second
	soakStep  = 5 * time.Minute // within idleStep of the last activity
	idleStep  = time.Hour
	liveStep  = 500 * time.Millisecond
)

// driver carries the messages between the server and the simulated hosts, and moves the clock.
type driver struct {
	server  *server.Server
	clock   *virtualClock
	cveFile string // a copy of the CVE data, for the CLI
	story   *story
	archive archive
	hosts   []host
	agents  *sim.Agents
	active  time.Time // when something last happened
	// updated is when a host last got a package order after exactFrom.
	updated, exactFrom time.Time

	knownCVEs int               // how many of kernelCVEs are published
	exploited map[cve.ID]string // the day on which each package CVE was listed as exploited
	refreshAt time.Time         // of the next refreshData; zero during the history
}

func newDriver(s *server.Server, clock *virtualClock, of *story, cveFile string) *driver {
	return &driver{server: s, clock: clock, story: of, archive: archive{story: of}, cveFile: cveFile}
}

// playHistory runs the story's events at their virtual times, up to the present.
func (d *driver) playHistory(ctx context.Context, present time.Time) error {
	if err := d.enroll(ctx); err != nil {
		return err
	}
	d.exactFrom = present.AddDate(0, 0, -8)
	events := d.story.events(present)
	slices.SortStableFunc(events, func(a, b event) int { return a.at.Compare(b.at) })
	for _, e := range events {
		if err := d.playUntil(ctx, e.at); err != nil {
			return err
		}
		if err := e.do(ctx, d); err != nil {
			return fmt.Errorf("%s: %w", e.at.Format(time.RFC3339), err)
		}
		d.active = e.at
		if err := d.step(ctx, func() {}); err != nil {
			return err
		}
	}
	d.refreshAt = present.Add(oneDay)
	return d.playUntil(ctx, present)
}

// refreshData imports the advisories and CVEs again each day, so that they do not go stale in a demo that is left running.
func (d *driver) refreshData(ctx context.Context) error {
	now := d.clock.now()
	if d.refreshAt.IsZero() || now.Before(d.refreshAt) {
		return nil
	}
	d.refreshAt = now.Add(oneDay)
	if d.server.CVEs().Source != cveSource { // keep what the user has imported
		return nil
	}
	if err := publishCVEs(d.knownCVEs)(ctx, d); err != nil {
		return err
	}
	err := d.importAdvisories(ctx)
	if _, refused := errors.AsType[*server.RefusedError](err); refused { // the user has imported newer data
		return nil
	}
	return err
}

func (d *driver) playUntil(ctx context.Context, end time.Time) error {
	for now := d.clock.now(); now.Before(end); now = d.clock.now() {
		size := idleStep
		if now.Sub(d.active) < idleStep {
			size = soakStep
		}
		least := busyStep
		if now.Sub(d.updated) < time.Minute {
			least = exactStep
		}
		hosts := slices.MaxFunc([]time.Time{d.agents.Next(), now.Add(least)}, time.Time.Compare)
		next := slices.MinFunc([]time.Time{now.Truncate(size).Add(size), hosts, end}, time.Time.Compare)
		if err := d.step(ctx, func() { d.clock.set(next) }); err != nil {
			return err
		}
		if next.Truncate(soakStep).Equal(next) { // more often would slow the start
			if err := d.server.RecordExposure(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *driver) playLive(ctx context.Context) error {
	for task.Sleep(ctx, liveStep) {
		if err := d.step(ctx, func() {}); err != nil {
			return err
		}
	}
	return nil
}

// step moves the clock, lets the hosts act and report, lets the server decide, and delivers its orders.
func (d *driver) step(ctx context.Context, moveClock func()) error {
	var failed error
	decided, err := d.server.Step(ctx, func(l server.Link) {
		moveClock()
		failed = d.report(l)
	}, d.deliverOrders)
	if err != nil {
		return err
	}
	if decided {
		d.active = d.clock.now()
	}
	return errors.Join(failed, d.refreshData(ctx))
}

func (d *driver) report(l server.Link) error {
	for i := range d.hosts {
		if h := &d.hosts[i]; d.agents.Online(i) && l.Enrolled(h.id) {
			l.Alive(h.id)
		}
	}
	return d.agents.Run(d.clock.now(), func(i int, r wire.Report) {
		d.describe(i, &r)
		l.Report(r)
	})
}

// deliverOrders gives new orders to the hosts whose orders have changed.
func (d *driver) deliverOrders(l server.Link) {
	for i := range d.hosts {
		h := &d.hosts[i]
		if !l.Enrolled(h.id) {
			continue
		}
		desired, set, permit, check := l.Orders(h.id)
		if check > h.check {
			h.check = check
			d.agents.Resend(i)
		}
		was, refresh := h.orders.Desired, l.Refresh(h.id)
		if desired.Generation == was.Generation && desired.Mode == was.Mode && len(desired.Withdrawn) == len(was.Withdrawn) && permit == h.orders.Permit && refresh.ID == h.orders.Refresh.ID {
			continue
		}
		if desired.Live != "" {
			d.agents.Stock(desired.Live, l.Manifest(desired.Live))
		}
		if now := d.clock.now(); set != nil && now.After(d.exactFrom) {
			d.updated = now
		}
		h.orders = sim.Orders{Desired: desired, Packages: set, Permit: permit, Refresh: refresh}
		d.agents.Order(i, h.orders)
	}
}
