package web

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/identity"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

// lockProblem is the error format of the FleetLock protocol.
type lockProblem struct{ Kind, Value string }

// lockURL makes a token for a group and returns the base URL of its hosts.
func (s *site) lockURL(t *testing.T, labels fleet.Labels) string {
	t.Helper()
	var made api.CreatedToken
	if code := post(t, s.operator, "http://x"+api.PathTokens, api.CreateTokenRequest{Uses: 100, Labels: labels}, &made); code != http.StatusOK {
		t.Fatalf("token: %d", code)
	}
	return s.base + httpapi.PathFleetLock + made.Token
}

// lock asks as Zincati does.
func (s *site) lock(t *testing.T, url, what, group, id string) (int, lockProblem) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"/v1/"+what,
		strings.NewReader(fmt.Sprintf(`{"client_params": {"id": %q, "group": %q}}`, id, group)))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("fleet-lock-protocol", "true")
	resp, err := s.agents.Do(req)
	if err != nil {
		t.Error(err)
		return 0, lockProblem{}
	}
	defer resp.Body.Close()
	var p lockProblem
	if err := json.NewDecoder(resp.Body).Decode(&p); err != nil {
		t.Errorf("%s: %v", what, err)
	}
	return resp.StatusCode, p
}

const (
	preReboot   = "pre-reboot"
	steadyState = "steady-state"
)

// TestFleetLock takes hosts without an agent through their reboots.
func TestFleetLock(t *testing.T) {
	s := newSite(t)
	url := s.lockURL(t, fleet.Labels{"fleetlock": "workers", "service": "db"})
	for _, step := range []struct {
		what, group, id string
		status          int
		kind, value     string
	}{
		{steadyState, "workers", "a", 200, "", ""}, // at its first boot
		{preReboot, "workers", "a", 200, "", ""},
		{preReboot, "workers", "a", 200, "", ""}, // its answer was lost
		{preReboot, "workers", "b", 409, identity.LockFull, "no free reboot slot in group workers (limit: 1); in use by: a since "},
		{steadyState, "workers", "b", 200, "", ""}, // it has nothing to give back
		{preReboot, "workers", "b", 409, identity.LockFull, "a since "},
		{steadyState, "workers", "a", 200, "", ""},
		{preReboot, "workers", "b", 200, "", ""},
		{preReboot, "others", "c", 403, identity.LockStranger, `not valid for group "others"`},
		{preReboot, "workers", "", 400, identity.LockStranger, "client_params.id"},
		{preReboot, "wor kers", "c", 400, "unknown_group", "client_params.group"},
	} {
		if status, p := s.lock(t, url, step.what, step.group, step.id); status != step.status || p.Kind != step.kind || !strings.Contains(p.Value, step.value) {
			t.Errorf("%s of %q: %d %+v, want %d %s %s", step.what, step.id, status, p, step.status, step.kind, step.value)
		}
	}
	hosts, err := s.server.Hosts(t.Context(), fleet.Selector{})
	if err != nil || len(hosts) != 2 {
		t.Fatalf("%d hosts (%v), want a and b", len(hosts), err)
	}
	for _, h := range hosts {
		if h.Silent || h.Report == nil || h.Report.Out != (h.Name == "b") || h.Labels["service"] != "db" {
			t.Errorf("host %s is shown as %+v", h.Name, h)
		}
	}
	if err := s.server.Release(t.Context(), audit.Actor{Kind: audit.ActorOperator, Name: "ada"}, "b", "its disk died"); err != nil {
		t.Error(err)
	}
	if status, p := s.lock(t, url, preReboot, "workers", "a"); status != 200 {
		t.Errorf("after a person has released b: %d %+v", status, p)
	}
}

func TestFleetLockStrangers(t *testing.T) {
	s := newSite(t)
	url := s.lockURL(t, fleet.Labels{"fleetlock": "workers"})
	resp, err := s.agents.Post(url+"/v1/pre-reboot", "application/json", strings.NewReader(`{"client_params":{"id":"a","group":"workers"}}`))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusBadRequest {
		t.Errorf("without the protocol's header: %d", resp.StatusCode)
	}
	token, err := wire.ParseToken(url[strings.LastIndex(url, "/")+1:])
	if err != nil {
		t.Fatal(err)
	}
	token.Secret = strings.Repeat("A", 43)
	for what, url := range map[string]string{
		"another secret": s.base + httpapi.PathFleetLock + token.String(), "no token": s.base + httpapi.PathFleetLock + "x", "a token for agents": s.lockURL(t, nil),
	} {
		if status, p := s.lock(t, url, preReboot, "workers", "a"); status != http.StatusForbidden || p.Kind != identity.LockStranger {
			t.Errorf("%s: %d %+v", what, status, p)
		}
	}
}

// TestFleetLockCrowd has 50 hosts reboot through 3 slots, all at the same time.
func TestFleetLockCrowd(t *testing.T) {
	const slots = 3
	s := newSite(t, func(c *server.Config) { c.Slots = map[string]int{"workers": slots} })
	url := s.lockURL(t, fleet.Labels{"fleetlock": "workers"})
	var out, most atomic.Int32
	var all sync.WaitGroup
	for i := range 50 {
		all.Go(func() {
			id := fmt.Sprintf("host-%d", i)
			again := time.NewTicker(30 * time.Millisecond)
			defer again.Stop()
			for {
				status, p := s.lock(t, url, preReboot, "workers", id)
				if status == http.StatusOK {
					break
				}
				if status != http.StatusConflict || t.Context().Err() != nil {
					t.Errorf("%s: %d %+v", id, status, p)
					return
				}
				<-again.C
			}
			n := out.Add(1)
			for was := most.Load(); n > was && !most.CompareAndSwap(was, n); was = most.Load() {
			}
			out.Add(-1) // before it says so, as the server may give the slot on at once
			if status, p := s.lock(t, url, steadyState, "workers", id); status != http.StatusOK {
				t.Errorf("%s: %d %+v", id, status, p)
			}
		})
	}
	all.Wait()
	if n := most.Load(); n > slots {
		t.Errorf("%d hosts were out at once, %d may be", n, slots)
	}
}

// TestFleetLockTokens: a group gets a new token while one of its hosts is out, and loses another host. Neither
// keeps the others from rebooting.
func TestFleetLockTokens(t *testing.T) {
	s := newSite(t)
	labels := fleet.Labels{"fleetlock": "workers"}
	first, second := s.lockURL(t, labels), s.lockURL(t, labels)
	for _, step := range []struct{ url, what, id string }{{first, steadyState, "b"}, {first, preReboot, "a"}, {second, steadyState, "a"}, {second, preReboot, "c"}} {
		if status, p := s.lock(t, step.url, step.what, "workers", step.id); status != 200 {
			t.Errorf("%s of %s: %d %+v", step.what, step.id, status, p)
		}
	}
	if hosts, err := s.server.Hosts(t.Context(), fleet.Selector{}); err != nil || len(hosts) != 3 {
		t.Errorf("%d hosts (%v), want a, b and c", len(hosts), err)
	}
	if _, err := s.server.RevokeHost(t.Context(), audit.Actor{Kind: audit.ActorOperator, Name: "ada"}, "b", "retired", false); err != nil {
		t.Error(err)
	}
	if status, p := s.lock(t, first, steadyState, "workers", "c"); status != 200 {
		t.Errorf("after b was revoked c cannot come back: %d %+v", status, p)
	}
}
