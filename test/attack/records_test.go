package attack

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// settled is longer than the server waits for more reports before it decides.
const settled = 200 * time.Millisecond

// records are about decisions that the server's log would not take.
func records() []Attack {
	return []Attack{
		{Name: "end the server with one report of the longest crashes", Try: func(t *testing.T, w *World) string {
			x := w.Thief(api.CreateTokenRequest{Mode: api.ModeAct})
			w.check(x.Say(func(r *wire.Report) {
				r.Labels = fleet.Labels{}
				for _, domain := range []string{"pdu", "rack", "switch", "power", "row", "room", "zone", "datacenter", "dc", "region"} {
					r.Labels[domain] = strings.Repeat("<", 300) // six bytes each in JSON
				}
				for i := range 32 {
					r.Crashes = append(r.Crashes, wire.Crash{ID: fmt.Sprint(i, strings.Repeat("<", 120)), Kind: wire.CrashOops,
						Signature: strings.Repeat("<", 128), Text: strings.Repeat("<", 400)})
				}
			}))
			if !w.decides() || !w.Restarts() || !w.decides() {
				return "the server has ended, and does so at each start"
			}
			return ""
		}},
		{Name: "end the server with a crash that only it can infer", Try: func(t *testing.T, w *World) string {
			x := w.Thief(api.CreateTokenRequest{Mode: api.ModeAct})
			w.check(x.NC.Publish(wire.ReportSubject(x.ID), x.Report(func(r *wire.Report) { // it is not answered
				r.Crashes = []wire.Crash{{ID: "x", Kind: wire.CrashNotBack, Boot: "boot-1"}}
			})))
			w.check(x.NC.Flush())
			if polltest.Within(3*time.Second, polltest.Interval, func() bool { return !w.Answers() }) || !w.Restarts() {
				return "the server has ended, and does so at each start"
			}
			return ""
		}},
	}
}

// decides says whether the server still answers after a turn with what came before.
func (w *World) decides() bool {
	return !polltest.Within(settled, polltest.Interval, func() bool { return !w.Answers() })
}
