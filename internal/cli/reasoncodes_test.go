package cli

import (
	"slices"
	"sync"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/reason"
)

// codeCheck reads every document that has reasons, and fails on a reason without a defined code.
type codeCheck struct {
	*killBench
	seen map[reason.Code]bool
}

func (c codeCheck) want(t *testing.T, where, text, code string) {
	t.Helper()
	defined := slices.ContainsFunc(reason.All(), func(e reason.Entry) bool {
		return string(e.Code) == code && (e.Group == reason.Hold || e.Group == reason.Wait)
	})
	if !defined && (text != "" || code != "") {
		t.Fatalf("%s: reason %q has the code %q", where, text, code)
	}
	c.seen[reason.Code(code)] = true
}

func (c codeCheck) rollout(t *testing.T, id string) {
	t.Helper()
	d, err := c.client.Rollout(t.Context(), id)
	check(t, err)
	c.want(t, id, d.Reason, d.Code)
	for _, w := range d.Waves {
		c.want(t, "wave "+w.Name, string(w.State), w.Code)
	}
	for _, h := range d.Members {
		c.want(t, "member "+h.Name, string(h.Phase)+h.Reason, h.Code)
	}
	for _, l := range d.Lacks {
		c.want(t, "lacks", l.Reason, l.Code)
	}
	e, err := c.client.Evidence(t.Context(), id)
	check(t, err)
	for _, f := range e.Gate.Findings {
		c.want(t, "finding", f.Text, f.Code)
	}
}

func (c codeCheck) all(t *testing.T) {
	t.Helper()
	rollouts, err := c.client.Rollouts(t.Context())
	check(t, err)
	for _, r := range rollouts {
		c.rollout(t, r.ID)
	}
	hosts, err := c.client.Hosts(t.Context(), "")
	check(t, err)
	for _, h := range hosts {
		e, err := c.client.ExplainHost(t.Context(), h.ID)
		check(t, err)
		if len(e.Causes) != len(e.Reasons) || e.Code != e.Causes[0].Code {
			t.Fatalf("%s: reasons %q, code %q, causes %+v", h.Name, e.Reasons, e.Code, e.Causes)
		}
		for _, cause := range e.Causes {
			c.want(t, "host "+h.Name, cause.Text, cause.Code)
		}
	}
	now, err := c.client.Overview(t.Context())
	check(t, err)
	for _, a := range now.Needs {
		c.want(t, "needs", a.Text, a.Code)
	}
	for _, s := range now.Shortfalls {
		c.want(t, "shortfall", s.Reason, s.Code)
	}
}

// await checks all documents until each of the codes has appeared.
func (c codeCheck) await(t *testing.T, codes ...reason.Code) {
	t.Helper()
	clear(c.seen)
	for _, code := range codes {
		polltest.Until(t, "the code "+string(code), func() bool { c.all(t); return c.seen[code] })
	}
}

func TestEveryReasonHasACode(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), codeCheck{newKillServer(t, nil), map[reason.Code]bool{}}
	c.hosts = []*killHost{c.join(t, "web1"), c.join(t, "web2"), c.join(t, "web3")}
	c.enrol(t, "never-reports")
	polltest.Until(t, "the hosts to report", func() bool { return len(c.reported(t)) == len(c.hosts) })
	c.addBundle(t, "good")
	c.addBundle(t, "bad")
	start := func(policy string, supersede ...string) {
		_, err := c.client.StartRollout(ctx, api.StartRolloutRequest{Policy: policy, Supersede: supersede})
		check(t, err)
	}
	do := func(verb api.RolloutVerb, id string) {
		_, err := c.client.ControlRollout(ctx, api.ControlRolloutRequest{ID: id, Verb: verb})
		check(t, err)
	}
	c.await(t, reason.NotSelected)

	start("name: slow\ntarget: {live: good}\nwaves: [{size: 1, soak: 1h}, {size: 100%}]")
	c.await(t, reason.Soaking, reason.WaveNotOpen, reason.HostOffline, reason.RebootOwed)
	do(api.VerbPause, "r1")
	c.await(t, reason.Operator, reason.RolloutPaused)
	do(api.VerbResume, "r1")
	_, err := c.client.StopAll(ctx, "a test")
	check(t, err)
	c.await(t, reason.Stopped)
	_, err = c.client.ResumeAll(ctx, "")
	check(t, err)

	start("name: fast\ntarget: {live: good}\nwaves: [{size: 100%, soak: 0}]", "r1")
	c.await(t, reason.Superseded, reason.Incomplete, reason.WavePassed, reason.HostDone)

	start("name: bad\ntarget: {live: bad}\nwaves: [{size: 1, soak: 1h}, {size: 100%}]")
	c.await(t, reason.Soaking)
	var once sync.Once
	polltest.Until(t, "the crash to stop the rollout", func() bool { c.oops(t, "bad", &once); c.all(t); return c.seen[reason.RuleCrashCap] })
	c.await(t, reason.HostReverted, reason.RolloutEnded, reason.KernelOops)
}
