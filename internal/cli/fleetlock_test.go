package cli

import (
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// TestKilledServerKeepsFleetLocks has 50 hosts reboot by FleetLock, while the server is
// killed again and again: never more are out than may be, and all get through.
func TestKilledServerKeepsFleetLocks(t *testing.T) {
	t.Parallel()
	const hosts, slots, kills = 50, 3, 3
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	b := newKillServer(t, random, fmt.Sprintf("--fleetlock=workers=%d", slots))
	made, err := b.client.CreateToken(t.Context(), api.CreateTokenRequest{Uses: hosts, Labels: fleet.Labels{"fleetlock": "workers"}})
	check(t, err)

	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	// until asks as long as it takes: a server that is killed gives no answer, or one that is lost.
	until := func(what, id string) {
		again := time.NewTicker(50 * time.Millisecond)
		defer again.Stop()
		for t.Context().Err() == nil {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, made.Join+"v1/"+what,
				strings.NewReader(fmt.Sprintf(`{"client_params": {"id": %q, "group": "workers"}}`, id)))
			if err != nil {
				t.Error(err)
				return
			}
			req.Header.Set("fleet-lock-protocol", "true")
			if resp, err := client.Do(req); err == nil {
				resp.Body.Close()
				if resp.StatusCode == http.StatusOK {
					return
				}
			}
			<-again.C
		}
	}
	pause := func(d time.Duration) { <-time.After(d) }
	// boots is locked while no host may come back: whoever is out when the server is
	// killed still is when the next one answers.
	var boots sync.RWMutex
	var out, most, done atomic.Int32
	var all sync.WaitGroup
	for i := range hosts {
		all.Go(func() {
			id := fmt.Sprintf("host-%d", i)
			until("pre-reboot", id)
			n := out.Add(1)
			for was := most.Load(); n > was && !most.CompareAndSwap(was, n); was = most.Load() {
			}
			pause(50 * time.Millisecond)
			boots.RLock()
			out.Add(-1) // before it says so, as the server may give the slot on at once
			boots.RUnlock()
			until("steady-state", id)
			done.Add(1)
		})
	}
	for k := range kills {
		polltest.Until(t, "some hosts to get through", func() bool { return int(done.Load()) >= (k+1)*hosts/(kills+2) })
		pause(time.Duration(random.IntN(200)) * time.Millisecond)
		boots.Lock()
		b.kill(t)
		b.start(t)
		pause(300 * time.Millisecond) // the others ask the new one meanwhile
		boots.Unlock()
	}
	all.Wait()
	if n := most.Load(); n > slots || n == 0 {
		t.Errorf("%d hosts were out at once, %d may be", n, slots)
	}
}
