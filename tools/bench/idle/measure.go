package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/wait"
)

const (
	samplesPerScrape = 60
	maxStartScrapes  = 20
	// maxAnonymousMB limits the idle agent's mean anonymous memory.
	maxAnonymousMB = 12
)

// series are the samples of one program, oldest first.
type series []usage

func (s series) cpu() time.Duration { return s[len(s)-1].cpu() - s[0].cpu() }

// memory returns the mean resident, mean anonymous and highest resident size in MB.
func (s series) memory() (resident, anonymous, peak float64) {
	for _, u := range s {
		resident, anonymous, peak = resident+u.resident, anonymous+u.anonymous, max(peak, u.resident)
	}
	n := float64(len(s))
	return resident / n / 1e6, anonymous / n / 1e6, peak / 1e6
}

// result has the samples of the agent's start, and those of both programs over the same later period.
type result struct {
	start, agent, exporter series
	period                 time.Duration
}

// measure waits for a scrape interval in which the agent runs no program, and then samples both.
func (h *host) measure(ctx context.Context, scrapes int) (r result, err error) {
	fmt.Fprintln(os.Stderr, "waiting for the agent to list the pending updates")
	for i, starting := 0, true; starting; i++ {
		if i == maxStartScrapes {
			return r, h.withLog("agent", errors.New("the agent is still running programs after 5 minutes"))
		}
		agent, _, err := h.sample(ctx, 1)
		if err != nil {
			return r, err
		}
		r.start, starting = append(r.start, agent...), i == 0 || agent[0].children != agent[len(agent)-1].children
	}
	r.period = time.Duration(scrapes) * scrapeInterval
	fmt.Fprintln(os.Stderr, "measuring the agent and the node exporter for", r.period)
	if r.agent, r.exporter, err = h.sample(ctx, scrapes); err != nil {
		return r, err
	}
	return r, h.checkOnline(ctx)
}

// sample covers a number of scrape intervals. It scrapes the exporter in the middle of each.
func (h *host) sample(ctx context.Context, scrapes int) (agent, exporter series, err error) {
	began := time.Now()
	for i := range scrapes*samplesPerScrape + 1 {
		if err := wait.Sleep(ctx, time.Until(began.Add(time.Duration(i)*scrapeInterval/samplesPerScrape))); err != nil {
			return nil, nil, err
		}
		if i%samplesPerScrape == samplesPerScrape/2 {
			if err := scrape(ctx); err != nil {
				return nil, nil, h.withLog("exporter", err)
			}
		}
		a, err := usageOf(h.agent)
		if err != nil {
			return nil, nil, h.withLog("agent", err)
		}
		e, err := usageOf(h.exporter)
		if err != nil {
			return nil, nil, h.withLog("exporter", err)
		}
		agent, exporter = append(agent, a), append(exporter, e)
	}
	return agent, exporter, nil
}

// String returns the figures. The agent repeats the listing of its start too rarely for the measured
// period to have one, so the whole start is charged once per update.ListInterval.
func (r result) String() string {
	var b strings.Builder
	figure := func(name string, value float64, unit string) {
		fmt.Fprintf(&b, "bench %s %.2f %s\n", name, value, unit)
	}
	perMinute := func(cpu, period time.Duration) float64 { return 1000 * cpu.Seconds() / period.Minutes() }
	start := r.start[len(r.start)-1].cpu()
	steady, listing := perMinute(r.agent.cpu(), r.period), perMinute(start, update.ListInterval)
	exporter := perMinute(r.exporter.cpu(), r.period)
	figure("idle_cpu_steady", steady, "ms/min")
	figure("idle_cpu_listing", listing, "ms/min")
	figure("idle_cpu", steady+listing, "ms/min")
	figure("idle_cpu_node_exporter", exporter, "ms/min")
	figure("idle_cpu_ratio", (steady+listing)/exporter, "ratio")
	figure("idle_cpu_ratio_target", 1, "ratio")

	resident, anonymous, _ := r.agent.memory()
	peerResident, peerAnonymous, _ := r.exporter.memory()
	figure("idle_rss_mb", resident, "MB")
	figure("idle_rss_node_exporter_mb", peerResident, "MB")
	figure("idle_rss_ratio", resident/peerResident, "ratio")
	figure("idle_rss_ratio_target", 1, "ratio")
	figure("idle_anonymous_mb", anonymous, "MB")
	figure("idle_anonymous_limit_mb", maxAnonymousMB, "MB")
	figure("idle_anonymous_node_exporter_mb", peerAnonymous, "MB")

	_, _, peak := r.start.memory()
	figure("idle_listing_cpu_s", start.Seconds(), "s")
	figure("idle_listing_peak_mb", peak, "MB")
	return b.String()
}

// checkMemory returns an error if the idle agent has used more anonymous memory than its limit.
func (r result) checkMemory() error {
	if _, anonymous, _ := r.agent.memory(); anonymous > maxAnonymousMB {
		return fmt.Errorf("the idle agent uses %.1f MB of anonymous memory (limit: %d MB)", anonymous, maxAnonymousMB)
	}
	return nil
}
