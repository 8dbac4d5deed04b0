package metrics

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/loop"
)

// measureEvery is how often the metrics store is asked for what is new.
const measureEvery = 10 * time.Second

// Measured is a rollout with metrics, and the hosts that it is about.
type Measured struct {
	id    string
	asked []policy.Metric
	Hosts []Host
	ahead time.Duration // of the wall clock, compared with the server's
}

// measure asks the metrics store about the rollouts that want it, until ctx ends. Decisions
// never wait for it: what is not known holds.
func (s *Watcher) measure(ctx context.Context) {
	meter := Meter{Store: s.prometheus, Alerts: s.alertmanager, Unmanaged: s.unmanaged, Resolver: net.DefaultResolver}
	defer func() { // without this loop the last values go stale, and unknown values hold
		_ = s.loop.Edit(ctx, func(f *loop.Editor) { f.Inventory.Metrics = map[string][]gate.Metric{} })
	}()
	for {
		work, err := s.NextMeasurement(ctx)
		if err != nil {
			return // the server ends
		}
		now, known := s.clock.Now(), map[string][]gate.Metric{}
		meter.Keep(idsOf(work.Rollouts))
		meter.SetFleet(work.fleet)
		meter.Silencing = work.silencing
		for _, m := range work.Rollouts {
			for _, asked := range m.asked {
				known[m.id] = append(known[m.id], s.measureOne(ctx, &meter, m, asked, now))
			}
		}
		if err := s.loop.Edit(ctx, func(f *loop.Editor) { f.Inventory.Metrics = known }); err != nil {
			return
		}
		if !task.Sleep(ctx, measureEvery) {
			return
		}
	}
}

// measureOne turns a panic over an outside service's response into a hold of that rollout.
func (s *Watcher) measureOne(ctx context.Context, meter *Meter, m Measured, asked policy.Metric, now time.Time) (out gate.Metric) {
	hosts, now := m.byWallClock(asked, now)
	if err := task.Recover(s.log, func() { out = meter.Look(ctx, m.id, asked, hosts, now) }); err != nil {
		return gate.Metric{Unknown: err.Error()}
	}
	return out
}

// byWallClock converts the hosts' times and now to the wall clock, which Prometheus and Alertmanager
// use. For alerts it takes the earlier clock, so that a wrong one cannot date them before the patch.
func (m Measured) byWallClock(asked policy.Metric, now time.Time) ([]Host, time.Time) {
	ahead := m.ahead
	if len(asked.Alerts) > 0 {
		ahead = min(ahead, 0)
	}
	hosts := slices.Clone(m.Hosts)
	for i, h := range hosts {
		if !h.Since.IsZero() {
			hosts[i].Since = h.Since.Add(ahead)
		}
	}
	return hosts, now.Add(ahead)
}

// Measurement is the input of one round of queries.
type Measurement struct {
	Rollouts  []Measured
	fleet     []Host // with revoked hosts, whose alerts may outlast them; nil without rollouts
	silencing bool
}

// NextMeasurement returns the rollouts that have metrics, with their hosts.
func (s *Watcher) NextMeasurement(ctx context.Context) (*Measurement, error) {
	out, err := loop.Ask(ctx, s.loop.Reader, func(f *loop.Fleet) (*Measurement, error) {
		rules, _ := silenceRules(f)
		return &Measurement{Rollouts: s.toMeasure(f), silencing: len(rules) > 0}, nil
	})
	if err != nil || len(out.Rollouts) == 0 {
		return out, err
	}
	return out, s.loop.WalkForGate(ctx, out.add)
}

func (x *Measurement) add(f *loop.Fleet, h *contact.Host) {
	id, labels, revoked := h.ID(), h.Status().Labels, !h.Enrolled()
	x.fleet = append(x.fleet, Host{ID: id, Name: h.Name(), Instance: h.Registration().Labels[LabelInstance], Revoked: revoked})
	for i := range x.Rollouts {
		m := &x.Rollouts[i]
		r := f.State.Rollout(m.id)
		if r == nil || revoked {
			continue
		}
		if since := hasSince(f, r, id); !since.IsZero() || r.Policy.Select.Matches(labels) { // relabelling removes no patch
			m.Hosts = append(m.Hosts, Host{ID: id, Name: h.Name(), Since: since, Instance: labels[LabelInstance]})
		}
	}
}

func idsOf(all []Measured) (ids []string) {
	for _, m := range all {
		ids = append(ids, m.id)
	}
	return ids
}

// toMeasure are the rollouts that still may hold or go back, if they have metrics.
func (s *Watcher) toMeasure(f *loop.Fleet) (out []Measured) {
	for _, r := range f.State.Guarded() {
		if len(r.Policy.Gate.Metrics) == 0 || f.State.Rests(r, s.clock.Now()) {
			continue
		}
		out = append(out, Measured{id: r.ID, asked: r.Policy.Gate.Metrics, ahead: f.Inventory.Basis(s.clock.Now()).Calendar.Ahead})
	}
	return out
}

// hasSince is when a host got what the rollout brings, zero if it does not have it.
func hasSince(f *loop.Fleet, r *rollout.Rollout, id fleet.HostID) time.Time {
	since, has := f.State.Decided(id).RunsSince(r)
	if !has {
		return time.Time{}
	}
	return since
}
