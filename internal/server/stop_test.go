package server

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/cluster"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// site lets real agents join a server under test and fetch bundles.
func (r *running) site(t *testing.T) string {
	t.Helper()
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+wire.PathJoin, func(w http.ResponseWriter, q *http.Request) {
		var req wire.JoinRequest
		_ = json.NewDecoder(q.Body).Decode(&req) // Join refuses half a request
		reply, err := r.Join(q.Context(), req, stranger)
		if err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		_ = json.NewEncoder(w).Encode(reply)
	})
	mux.HandleFunc("GET "+wire.PathBundle+"{digest}", func(w http.ResponseWriter, q *http.Request) {
		f, err := r.OpenBundle(q.Context(), bundle.Digest(q.PathValue("digest")))
		if err != nil {
			http.NotFound(w, q)
			return
		}
		defer f.Close()
		http.ServeContent(w, q, "", time.Time{}, f)
	})
	web := httptest.NewUnstartedServer(mux)
	web.Listener = tls.NewListener(web.Listener, r.TLS())
	web.Start()
	t.Cleanup(web.Close)
	return "https://" + web.Listener.Addr().String()
}

// agent joins a real agent on a pretended kernel and runs it until the test ends.
func (r *running) agent(t *testing.T, url, publisher string) *agenttest.Kernel {
	t.Helper()
	dir := t.TempDir()
	kernel, err := agenttest.NewKernel(filepath.Join(dir, "kernel"))
	if err != nil {
		t.Fatal(err)
	}
	folder := agent.Folder{State: filepath.Join(dir, "state"), Config: filepath.Join(dir, "etc")}
	token := r.token(t, enrol.TokenOptions{Mode: fleet.ModeAct})
	if _, err := agent.Join(t.Context(), agent.JoinOptions{Folder: folder, Server: url, Token: token.String(),
		PublisherKey: publisher, Settings: agent.Settings{Name: filepath.Base(dir), Ceiling: fleet.ModeAct}}); err != nil {
		t.Fatal(err)
	}
	daemon, err := agent.New(agent.Options{Folder: folder, Kernel: kernel, Machine: kernel, Crash: kernel, Log: slog.New(slog.DiscardHandler),
		Limits: converge.Limits{Stall: 10 * time.Second, Proven: time.Second}, Timing: agent.Timing{Look: 50 * time.Millisecond}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var run sync.WaitGroup
	run.Go(func() {
		if err := daemon.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() { cancel(); run.Wait() })
	return kernel
}

// loaded counts the hosts whose kernel has a live patch.
func loaded(t *testing.T, kernels []*agenttest.Kernel) (n int) {
	t.Helper()
	for _, k := range kernels {
		patches, err := k.Patches()
		if err != nil {
			t.Fatal(err)
		}
		n += len(patches)
	}
	return n
}

const twoWaves = "name: p\ntarget: {live: p}\nwaves:\n  - {name: one, size: 1, soak: 1s}\n  - {name: all, size: 100%, soak: 0}\n"

// One stop for everything reaches real agents while the store hangs and the
// owner with it; nothing is decided until it is lifted, by a restart neither.
func TestStopAllWhileTheStoreHangs(t *testing.T) {
	t.Parallel()
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	_, public, err := bundle.EncodeKeys(key)
	if err != nil {
		t.Fatal(err)
	}
	publisher := filepath.Join(t.TempDir(), "p.pub")
	if err := os.WriteFile(publisher, public, 0o600); err != nil {
		t.Fatal(err)
	}
	s := start(t, t.TempDir(), nil)
	url := s.site(t)
	var kernels []*agenttest.Kernel
	for range 3 {
		kernels = append(kernels, s.agent(t, url, publisher))
	}
	modes := func(mode fleet.Mode) bool {
		hosts, err := s.Hosts(t.Context(), fleet.Selector{})
		return err == nil && len(hosts) == 3 && !slices.ContainsFunc(hosts, func(h api.Host) bool { return h.Report == nil || h.Report.Mode != api.Mode(mode) })
	}
	polltest.Until(t, "three hosts that may act", func() bool { return modes(fleet.ModeAct) })
	m := agenttest.Module{Name: "p"}
	file, err := bundle.Seal(key, bundle.Manifest{Kind: bundle.KindLive, Name: "p", Module: "p", Kernel: agenttest.DefaultID(), Replace: true}, m.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.AddBundle(t.Context(), operator, file); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: twoWaves}); err != nil {
		t.Fatal(err)
	}
	polltest.Until(t, "the first host", func() bool { return loaded(t, kernels) == 1 })

	hung, release := make(chan struct{}), make(chan struct{})
	go func() { _ = s.loop.Post(t.Context(), func() { close(hung); <-release }) }() // as a write that never returns
	<-hung
	h, err := s.StopAll(t.Context(), operator, "drill")
	if err != nil || h.Told != 3 || h.Of != 3 || h.Unsaved != "" {
		t.Errorf("stopped: %+v, %v", h, err)
	}
	close(release)
	polltest.Until(t, "three hosts that observe", func() bool { return modes(fleet.ModeObserve) })

	// The soak is over, and still nothing is decided.
	decided, err := ask(t.Context(), s.Server, func(o *owner) (uint64, error) {
		before := o.state.Seq()
		err := o.turn(t.Context(), time.Now().Add(10*time.Second))
		return o.state.Seq() - before, err
	})
	if err != nil || decided != 0 || loaded(t, kernels) != 1 {
		t.Errorf("while everything is stopped %d decisions were made, and %d hosts are patched (%v)", decided, loaded(t, kernels), err)
	}
	if _, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: onePolicy}); err == nil || !strings.Contains(err.Error(), "emergency stop by root") {
		t.Errorf("a rollout started: %v", err)
	}
	if _, err := s.ResumeAll(t.Context(), operator, "over"); err != nil {
		t.Fatal(err)
	}
	polltest.Until(t, "the others", func() bool { return loaded(t, kernels) == 3 })
	for _, what := range []string{"fleet.stop", "fleet.resume"} {
		polltest.Until(t, what+" in the audit", func() bool {
			records, err := s.Audit(t.Context(), 0, 1000)
			return err == nil && slices.ContainsFunc(records, func(r audit.Record) bool { return r.What == what && r.Who.Name == "root" })
		})
	}
}

func TestStopAllSurvivesARestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := start(t, dir, nil)
	s.brake.Note("web1", wire.Desired{Host: "h1"})
	h, err := s.StopAll(t.Context(), operator, "drill")
	if err != nil || h.Told != 0 || h.Of != 1 || !slices.Equal(h.Silent, []string{"web1"}) {
		t.Errorf("it says of a host that did not ask: %+v, %v", h, err)
	}
	s.stop()
	s = start(t, dir, nil)
	if stop := s.Stopped(); stop == nil || stop.Reason != "drill" || stop.By != "root" {
		t.Errorf("after a restart: %v", stop)
	}
	if _, err := s.ResumeAll(t.Context(), operator, ""); err != nil {
		t.Error(err)
	}
	if _, err := s.StopAll(t.Context(), operator, " "); err != nil || s.Stopped().Reason != "no reason was given" { // who is in a hurry stops all the same
		t.Errorf("a stop without a reason: %v, %v", s.Stopped(), err)
	}
	s.stop()
	if err := os.WriteFile(filepath.Join(dir, cluster.FileName), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if s = start(t, dir, nil); s.Stopped() == nil {
		t.Error("nobody can say whether it is stopped, and it goes on")
	}
}

func TestStopAllReachesManyHosts(t *testing.T) { stopHosts(t, 200) }

// BenchmarkStopAll fails unless the server tells 10,000 hosts within cluster.HaltWithin.
func BenchmarkStopAll(b *testing.B) {
	for b.Loop() {
		stopHosts(b, 10_000)
	}
}

func stopHosts(t testing.TB, hosts int) {
	s := start(t, t.TempDir(), nil)
	for n := range hosts {
		s.brake.Note("", wire.Desired{Version: wire.Version, Host: fleet.HostID(fmt.Sprintf("h%d", n)), Generation: 1, Mode: fleet.ModeAct})
	}
	// As many hosts ask as were woken so far.
	before, over := s.fleet.Stats().OutMsgs, make(chan struct{})
	var asking sync.WaitGroup
	asking.Go(func() {
		for asked := 0; asked < hosts; {
			woken := min(hosts, int(s.fleet.Stats().OutMsgs-before))
			for ; asked < woken; asked++ {
				id := fleet.HostID(fmt.Sprintf("h%d", asked))
				s.brake.Arrived(id)
				orders, err := s.ordersOf(t.Context(), id, wire.Protocol, nil)
				if err != nil || orders.Permit != nil {
					t.Errorf("host %d: %+v, %v", asked, orders, err)
				}
			}
			select {
			case <-over:
				return
			case <-time.After(time.Millisecond):
			}
		}
	})
	h, err := s.StopAll(t.Context(), operator, "drill")
	close(over)
	asking.Wait()
	if err != nil || h.Told != hosts {
		t.Errorf("%+v, %v", h, err)
	}
}

func TestStoppedHostsKeepTheirOwnOrders(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	orders := []wire.Desired{
		{Host: "h1", Generation: 1, Nonce: "a", Restart: "web"},
		{Host: "h2", Generation: 2, Nonce: "b", Restart: "web"},
		{Host: "h3", Generation: 2, Nonce: "c", Restart: "db"},
	}
	for _, d := range orders {
		s.brake.Note("", d)
	}
	for _, want := range orders {
		want.Mode = fleet.ModeObserve
		if got, _ := s.brake.Halted(want.Host); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}
