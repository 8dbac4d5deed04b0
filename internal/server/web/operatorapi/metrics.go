package operatorapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/web/httpjson"
)

// metricsLimit bounds one scrape's question to the server.
const metricsLimit = 5 * time.Second

// RegisterMonitoring adds the health check and the Prometheus metrics. They need no key.
func (o *API) RegisterMonitoring(mux httpjson.Mux) {
	mux.HandleFunc("GET /healthz", o.health)
	mux.HandleFunc("GET /metrics", promhttp.HandlerFor(registry(o.server), promhttp.HandlerOpts{}).ServeHTTP)
}

func (o *API) health(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), metricsLimit)
	defer cancel()
	status, err := o.server.Status(ctx)
	if err == nil && status.Held != "" {
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprintln(w, "held: "+status.Held)
		return
	}
	if err != nil {
		httpjson.Respond(w, o.log, nil, err)
		return
	}
	if status.Stopped != "" { // by whom and why is not for strangers
		fmt.Fprintln(w, "ok; everything is stopped")
		return
	}
	fmt.Fprintln(w, "ok")
}

func registry(s *server.Server) *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(&collector{server: s,
		epoch:     desc("epoch", "Epoch of this leader."),
		hosts:     desc("hosts", "Enrolled hosts, revoked ones left out."),
		connected: desc("hosts_connected", "Hosts connected now."),
		held:      desc("held", "1 while the server holds all decisions, 0 otherwise."),
		stopped:   desc("stopped", "1 while everything is stopped by an operator's order, 0 otherwise."),
		silent:    desc("hosts_silent", "Hosts that were not heard for two minutes."),
		kept:      desc("hosts_quarantined", "Hosts that are admitted to nothing, as they have failed again and again; at most ten are counted."),
		shards:    desc("shards_unheard", "Shards of the fleet whose word is missing: rollouts with budgets over all shards wait."),
		degraded:  desc("cluster_degraded", "1 while a server or a NATS node is away or behind, 0 otherwise."),
		overdue:   desc("reboots_overdue", "Hosts that should have booted into another kernel by now."),
		rollouts:  desc("rollout_held", "1 while a rollout waits for a person, 0 while it goes on.", "rollout", "name"),
		have:      desc("rollout_hosts_done", "Hosts that have what an open rollout brings.", "rollout", "name"),
		wanted:    desc("rollout_hosts", "Hosts that an open rollout selects.", "rollout", "name"),
		lacking:   desc("hosts_lacking", "Hosts that a rollout left out whose waves are all over.", "rollout", "target"),

		responsive: desc("responsive", "1 if the event loop answered this scrape. At 0, afloat_stopped is the only other metric."),
	})
	return r
}

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("afloat_"+name, help, labels, nil)
}

// collector asks the server at each scrape, so that it keeps no second truth.
type collector struct {
	server                                                        *server.Server
	epoch, hosts, connected, held, stopped, lacking, silent, kept *prometheus.Desc
	overdue, rollouts, have, wanted, shards, degraded, responsive *prometheus.Desc

	mu      sync.Mutex // guards what follows
	counted time.Time
	last    count
}

// count is what takes a look at every host.
type count struct {
	short    []explain.Shortfall
	rollouts []explain.Status
	fleet    api.FleetSummary
	overdue  int
}

// countFor is how long a count of the fleet is good for: whoever scrapes often
// costs the server no more than one in that time.
const countFor = 5 * time.Second

// count is the last one if the server does not answer.
func (c *collector) count(ctx context.Context) count {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.counted) <= countFor {
		return c.last
	}
	short, err1 := c.server.Shortfalls(ctx)
	all, err2 := c.server.Rollouts(ctx)
	fleet, err3 := c.server.Fleet(ctx)
	debts, err4 := c.server.Debts(ctx)
	if errors.Join(err1, err2, err3, err4) == nil {
		c.last, c.counted = count{short, all, fleet, overdue(debts, time.Now())}, time.Now()
	}
	return c.last
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{c.epoch, c.hosts, c.connected, c.held, c.stopped, c.lacking, c.silent, c.kept, c.overdue, c.rollouts, c.have, c.wanted, c.shards, c.degraded, c.responsive} {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), metricsLimit)
	defer cancel()
	braked := 0.0
	if c.server.Stopped() != nil {
		braked = 1
	}
	out <- prometheus.MustNewConstMetric(c.stopped, prometheus.GaugeValue, braked) // also while the owner hangs
	status, err := c.server.Status(ctx)
	if err != nil {
		out <- prometheus.MustNewConstMetric(c.responsive, prometheus.GaugeValue, 0) // an invalid metric would fail the whole scrape
		return
	}
	out <- prometheus.MustNewConstMetric(c.responsive, prometheus.GaugeValue, 1)
	n := c.count(ctx)
	for _, x := range n.short {
		out <- prometheus.MustNewConstMetric(c.lacking, prometheus.GaugeValue, float64(x.Of-x.Have), x.Rollout, x.Target.String())
	}
	for _, r := range n.rollouts {
		if r.Phase.Over() {
			continue
		}
		waits := 0.0
		if r.Hold != "" || r.Phase == rollout.PhasePaused && r.StoppedBy != "" {
			waits = 1
		}
		out <- prometheus.MustNewConstMetric(c.rollouts, prometheus.GaugeValue, waits, r.ID, r.Name)
		out <- prometheus.MustNewConstMetric(c.have, prometheus.GaugeValue, float64(r.Tally.Have), r.ID, r.Name)
		out <- prometheus.MustNewConstMetric(c.wanted, prometheus.GaugeValue, float64(r.Selected), r.ID, r.Name)
	}
	held := 0.0
	if status.Held != "" {
		held = 1
	}
	for d, v := range map[*prometheus.Desc]float64{
		c.epoch: float64(status.Epoch), c.hosts: float64(status.Hosts), c.connected: float64(status.Connected), c.held: held,
		c.silent: float64(n.fleet.Silent), c.kept: float64(len(n.fleet.Quarantined)), c.overdue: float64(n.overdue),
		c.shards: float64(len(shardNeeds(status.Shards))), c.degraded: float64(min(1, len(clusterNeeds(status)))),
	} {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v)
	}
}
