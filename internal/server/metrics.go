package server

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
	"github.com/afloat-project/afloat/internal/server/metrics"
)

// measureEvery is how often the metrics store is asked for what is new.
const measureEvery = 10 * time.Second

// measured is a rollout with metrics, and the hosts that it is about.
type measured struct {
	id    string
	asked []policy.Metric
	hosts []metrics.Host
	ahead time.Duration // of the wall clock, compared with the server's
}

// measure asks the metrics store about the rollouts that want it, until ctx ends. Decisions
// never wait for it: what is not known holds.
func (s *Server) measure(ctx context.Context) {
	meter := metrics.Meter{Store: s.cfg.Metrics, Alerts: s.cfg.Alerts, Unmanaged: s.cfg.Unmanaged, Resolver: net.DefaultResolver}
	defer func() { // without this loop the last values go stale, and unknown values hold
		_ = tell(ctx, s, func(o *owner) { o.view.Metrics = map[string][]gate.Metric{} })
	}()
	for {
		work, err := s.measurement(ctx)
		if err != nil {
			return // the server ends
		}
		now, known := s.clock.Now(), map[string][]gate.Metric{}
		meter.Keep(idsOf(work.rollouts))
		meter.SetFleet(work.fleet)
		meter.Silencing = work.silencing
		for _, m := range work.rollouts {
			for _, asked := range m.asked {
				known[m.id] = append(known[m.id], s.measureOne(ctx, &meter, m, asked, now))
			}
		}
		if err := tell(ctx, s, func(o *owner) { o.view.Metrics = known }); err != nil {
			return
		}
		if !task.Sleep(ctx, measureEvery) {
			return
		}
	}
}

// measureOne turns a panic over an outside service's response into a hold of that rollout.
func (s *Server) measureOne(ctx context.Context, meter *metrics.Meter, m measured, asked policy.Metric, now time.Time) (out gate.Metric) {
	hosts, now := m.byWallClock(asked, now)
	if err := task.Recover(s.log, func() { out = meter.Look(ctx, m.id, asked, hosts, now) }); err != nil {
		return gate.Metric{Unknown: err.Error()}
	}
	return out
}

// byWallClock converts the hosts' times and now to the wall clock, which Prometheus and Alertmanager
// use. For alerts it takes the earlier clock, so that a wrong one cannot date them before the patch.
func (m measured) byWallClock(asked policy.Metric, now time.Time) ([]metrics.Host, time.Time) {
	ahead := m.ahead
	if len(asked.Alerts) > 0 {
		ahead = min(ahead, 0)
	}
	hosts := slices.Clone(m.hosts)
	for i, h := range hosts {
		if !h.Since.IsZero() {
			hosts[i].Since = h.Since.Add(ahead)
		}
	}
	return hosts, now.Add(ahead)
}

// measurement is the input of one round of queries.
type measurement struct {
	rollouts  []measured
	fleet     []metrics.Host // with revoked hosts, whose alerts may outlast them; nil without rollouts
	silencing bool
}

func (s *Server) measurement(ctx context.Context) (*measurement, error) {
	out, err := ask(ctx, s, func(o *owner) (*measurement, error) {
		rules, _ := o.silenceRules()
		return &measurement{rollouts: o.toMeasure(), silencing: len(rules) > 0}, nil
	})
	if err != nil || len(out.rollouts) == 0 {
		return out, err
	}
	return out, s.walkForGate(ctx, out.add)
}

func (x *measurement) add(o *owner, h *host) {
	id, labels, revoked := h.reg.Host, h.status.Labels, !h.reg.Revoked.IsZero()
	x.fleet = append(x.fleet, metrics.Host{ID: id, Name: h.reg.Name, Instance: h.reg.Labels[metrics.LabelInstance], Revoked: revoked})
	for i := range x.rollouts {
		m := &x.rollouts[i]
		r := o.state.Rollout(m.id)
		if r == nil || revoked {
			continue
		}
		if since := o.hasSince(r, id); !since.IsZero() || r.Policy.Select.Matches(labels) { // relabelling removes no patch
			m.hosts = append(m.hosts, metrics.Host{ID: id, Name: h.reg.Name, Since: since, Instance: labels[metrics.LabelInstance]})
		}
	}
}

func idsOf(all []measured) (ids []string) {
	for _, m := range all {
		ids = append(ids, m.id)
	}
	return ids
}

// toMeasure are the rollouts that still may hold or go back, if they have metrics.
func (o *owner) toMeasure() (out []measured) {
	for _, r := range o.state.Guarded() {
		if len(r.Policy.Gate.Metrics) == 0 || o.state.Rests(r, o.looked) {
			continue
		}
		out = append(out, measured{id: r.ID, asked: r.Policy.Gate.Metrics, ahead: o.calendar.Ahead})
	}
	return out
}

// hasSince is when a host got what the rollout brings, zero if it does not have it.
func (o *owner) hasSince(r *rollout.Rollout, id fleet.HostID) time.Time {
	since, has := o.state.Decided(id).RunsSince(r)
	if !has {
		return time.Time{}
	}
	return since
}
