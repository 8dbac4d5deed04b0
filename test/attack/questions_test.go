package attack

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
)

// questions are by somebody who may only look: a user in the socket's group.
func questions() []Attack {
	return []Attack{{Name: "keep the hosts waiting by long questions", Try: longQuestions, Long: true}} // it wants the machine for itself
}

// longQuestions asks, on many connections at once, what must be compared with every host.
func longQuestions(t *testing.T, w *World) string {
	hosts := w.Thieves(api.CreateTokenRequest{}, 100)
	for _, x := range hosts {
		w.check(x.Say(nil))
	}
	w.Bundle("fix", agenttest.Module{})
	many := strings.Repeat("!a,", 20_000) + "!a"
	fitsURL := strings.Repeat("!a,", api.MaxQuery/len(url.QueryEscape("!a,"))-100) + "!a"
	w.check(w.Get(api.PathHosts, url.Values{"select": {fitsURL}}, nil)) // a refused query would cost the server nothing
	ctx, end := context.WithCancel(t.Context())
	var askers sync.WaitGroup
	defer askers.Wait()
	defer end()
	var answers atomic.Int64
	for n := range 90 {
		askers.Go(func() {
			for ctx.Err() == nil {
				var err error
				switch n % 3 {
				case 0:
					err = w.Get(api.PathHosts, url.Values{"select": {fitsURL}}, nil)
				case 1:
					err = w.Post(api.PathCheck, api.StartRolloutRequest{Policy: "name: x\ntarget: {live: fix}\nselect: '" + many + "'\nwaves: [{size: 100%}]\n"}, nil)
				default:
					err = w.call(http.MethodGet, api.PathExplain+"?id="+strings.Repeat("x", 120), nil, nil) // there is none
				}
				if err == nil {
					answers.Add(1)
				}
			}
		})
	}
	polltest.Until(w.t, "a few answers", func() bool { return answers.Load() > 10 })
	worst := time.Duration(0)
	for begun := time.Now(); time.Since(begun) < 4*time.Second; {
		asked := time.Now()
		w.check(hosts[0].Ask())
		worst = max(worst, time.Since(asked))
		time.Sleep(25 * time.Millisecond) // the server drops what exceeds a host's burst of 200 messages
	}
	t.Logf("a host waits for at most %s, %d questions were answered", worst, answers.Load())
	if worst > 2*time.Second {
		return fmt.Sprintf("a host waited %s for its orders", worst)
	}
	return ""
}
