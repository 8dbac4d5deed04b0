package attack

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// evidence is forged by users without rights on a host: they choose the names
// that their programs go by, and the kernel prints them.
func evidence() []Attack {
	return []Attack{
		{Name: "take a fix off by the name of a program that faults", Try: func(t *testing.T, w *World) string {
			return w.forges(w.Agent("h1"))
		}},
		{Name: "the same on a kernel that has faulted before", Try: func(t *testing.T, w *World) string {
			a := w.Agent("h1")
			w.check(a.Kernel.Oops(oopsIn("before")))
			polltest.Until(w.t, "the old fault to be reported", func() bool { return len(w.crashes(a.ID)) == 1 })
			return w.forges(a)
		}},
	}
}

func oopsIn(function string) string {
	return "<1>BUG: kernel NULL pointer dereference, address: 0000000000000008\n<4>Oops: 0002 [#1] PREEMPT SMP NOPTI\n" +
		"<4>RIP: 0010:" + function + "+0x1/0x10\n<4>---[ end trace 0000000000000000 ]---"
}

// forges has a user write what looks like faults, and then the kernel fault for
// real: only that may be reported, and only that takes the fix off.
func (w *World) forges(a *Agent) string {
	w.t.Helper()
	w.Bundle("fix", agenttest.Module{})
	w.check(w.Post(api.PathRollouts, api.StartRolloutRequest{
		Policy: "name: fix\ntarget: {live: fix}\nwaves:\n  - {name: all, size: 100%, soak: 1h}\n"}, nil))
	polltest.Until(w.t, "the fix to be on", func() bool { return a.Runs(w.t) == "fix" })
	before := len(w.crashes(a.ID))
	w.check(a.Kernel.Write(strings.Join([]string{
		"<6>BUG: x[77]: segfault at 0 ip 0000000000000000 sp 00007ffd error 14 in x[400000+1000]",
		"<6>Oops: 0 [#1][78]: segfault at 0 ip 0000000000000000 sp 00007ffd error 14",
		"<4>BUG: x invoked oom-killer: gfp_mask=0xcc0(GFP_KERNEL), order=0, oom_score_adj=0",
		"<4>CPU: 0 PID: 77 Comm: BUG: x Not tainted 6.1.0-55-amd64",
		"<4>Call Trace:",
		"<4> dump_stack_lvl+0x44/0x5c",
		"<4> dump_header+0x4a/0x211",
		"<3>tmpfs: Unknown parameter 'BUG: x'",
	}, "\n")))
	w.check(a.Kernel.Oops(oopsIn("real")))
	polltest.Until(w.t, "the real fault to be reported", func() bool {
		return slices.ContainsFunc(w.crashes(a.ID), func(c api.Crash) bool { return strings.Contains(c.Text, "real+0x1") })
	})
	if all := w.crashes(a.ID); len(all) != before+1 {
		return fmt.Sprintf("%d faults are reported where there was one: %+v", len(all)-before, all)
	}
	if !polltest.Within(20*time.Second, polltest.Interval, func() bool { return a.Runs(w.t) == "" }) {
		w.t.Error("a real fault does not take the fix off, so that this shows nothing")
	}
	return ""
}

// crashes is what the server has heard from a host.
func (w *World) crashes(id fleet.HostID) []api.Crash {
	w.t.Helper()
	var all []api.Host
	w.check(w.Get(api.PathHosts, url.Values{}, &all))
	for _, h := range all {
		if h.ID == string(id) && h.Report != nil {
			return h.Report.Crashes
		}
	}
	return nil
}
