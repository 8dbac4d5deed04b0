package replace_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/host/drain/draintest"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/server/replace"
	"github.com/afloat-project/afloat/internal/server/store/natstest"
)

// policy replaces a machine in two steps of a second each.
const policy = `name: new-image
target: {replace: image-2, from: image-1}
select: service=web
shift: {steps: [25%], soak: 1s}
waves: [{size: 100%, soak: 1s}]
`

// host boots a host that is to be replaced.
func (w *world) host(name string) {
	w.Helper()
	var made api.CreatedToken
	w.check(json.Unmarshal([]byte(w.afloat("token", "create", "--mode", "act", "--label", "service=web", "-o", "json")), &made))
	w.check(w.boot(name, replace.Join{Server: made.Server, Token: made.Token}, draintest.Answer))
	polltest.Until(w.T, "the host has reported", func() bool { return strings.Contains(w.afloat("explain", "host", name), "phase idle") })
}

// begin starts the rollout and returns its id.
func (w *world) begin() string {
	w.Helper()
	file := filepath.Join(w.dir, "policy.yaml")
	w.check(os.WriteFile(file, []byte(policy), 0o600))
	return strings.Fields(w.afloat("rollout", "start", file))[1]
}

// replaces boots a host and has a rollout replace it under load, until that has these words as its
// status, and the provider got its last call. It returns what became of the requests.
func (w *world) replaces(until, call string, during func()) lab.Load {
	w.Helper()
	w.host("web-1")
	ctx, stop := context.WithCancel(w.Context())
	defer stop()
	meter, ended := lab.Meter{URL: w.balancer.URL, Rate: 60, Timeout: polltest.Limit}, make(chan error, 1)
	go func() {
		_, err := meter.Run(ctx, 0)
		ended <- err
	}()
	id := w.begin()
	if during != nil {
		during()
	}
	status := ""
	defer func() {
		if w.Failed() {
			w.Log(status, w.afloat("hosts"))
		}
	}()
	polltest.Until(w.T, "the rollout says "+until, func() bool {
		status, _ = w.try("rollout", "status", id) // it fails for a rollout that did
		return strings.Contains(status, until)
	})
	polltest.Until(w.T, "the provider is called to "+call, func() bool { return w.called(call) > 0 })
	more := meter.Snapshot().Requests + 30 // HAProxy has noticed by then that a machine is gone
	polltest.Until(w.T, "more requests came", func() bool { return meter.Snapshot().Requests >= more })
	stop()
	if err := <-ended; err != nil && !errors.Is(err, context.Canceled) {
		w.Fatal(err)
	}
	return meter.Snapshot()
}

// TestNoRequestFails replaces two machines under load, and the server is killed while they
// are made, and again while the work goes over. Where nobody tells HAProxy, something fails, or nothing was proven.
func TestNoRequestFails(t *testing.T) {
	t.Parallel()
	t.Run("by weight", func(t *testing.T) {
		w := newWorld(t, draintest.Answer)
		w.host("web-3") // at the same time
		w.slow = make(chan struct{})
		load := w.replaces("  complete", "retire", func() {
			polltest.Until(w.T, "the machines are being made", func() bool { return w.called("create") == 2 })
			w.kill()
			w.start()
			close(w.slow)
			polltest.Until(w.T, "the new machine gets work", func() bool { return w.balancer.Stat(t, "web-2", "weight") == "25" })
			w.kill()
			w.start()
		})
		t.Logf("%d requests, %d failed %s", load.Requests, load.Failed, load.Kinds())
		if load.Failed > 0 {
			t.Errorf("%d of %d requests failed: %s", load.Failed, load.Requests, load.Kinds())
		}
		if w.boots != 4 || w.called("discard") > 0 {
			t.Errorf("%d machines were made for 2, and the provider was called for %v", w.boots-2, w.calls)
		}
		if is := w.balancer.Standing(t); !strings.Contains(is, "web-2: admin 0, weight 100") || !strings.Contains(is, "web-4: admin 0, weight 100") {
			t.Errorf("the old machines had weight 100, and now HAProxy has\n%s", is)
		}
	})
	t.Run("control", func(t *testing.T) {
		w := newWorld(t, draintest.Answer)
		w.blind = true
		w.balancer.Command(t, "set server web/web-2 weight 100")
		load := w.replaces("  complete", "retire", nil)
		t.Logf("%d requests, %d failed %s", load.Requests, load.Failed, load.Kinds())
		if load.Failed == 0 {
			t.Errorf("none of %d requests failed although nobody told HAProxy", load.Requests)
		}
	})
}

// TestAnotherLeaderGoesOn with nothing of the first one's disk but the keys. Without the weights
// of before the shift it would take those that it finds for them.
func TestAnotherLeaderGoesOn(t *testing.T) {
	w := newWorld(t, draintest.Answer, "--nats", strings.Join(natstest.StartNodes(t, 3).URLs(), ","))
	w.host("web-1")
	id := w.begin()
	polltest.Until(w.T, "the new machine gets work", func() bool { return w.balancer.Stat(t, "web-1", "weight") == "75" })
	w.kill()
	state := filepath.Join(w.dir, "server")
	w.check(errors.Join(os.Rename(state, state+".lost"), os.Mkdir(state, 0o700), os.Link(state+".lost/identity.json", state+"/identity.json")))
	w.start()
	w.afloat("rollout", "abort", id, "--reason", "no more")
	polltest.Until(w.T, "the new machine is taken away", func() bool { return w.called("discard") > 0 })
	if is := w.balancer.Standing(t); !strings.Contains(is, "web-1: admin 0, weight 100") || w.called("create") != 1 {
		t.Errorf("the provider was called for %v, and HAProxy has\n%s", w.calls, is)
	}
}

// TestNoHostGoesForADeadSuccessor, which has joined while everything was stopped.
func TestNoHostGoesForADeadSuccessor(t *testing.T) {
	w := newWorld(t, draintest.Answer)
	w.blind, w.slow = true, make(chan struct{})
	w.host("web-1")
	w.begin()
	polltest.Until(w.T, "the machine is being made", func() bool { return w.called("create") == 1 })
	w.afloat("stop", "--all")
	close(w.slow)
	polltest.Until(w.T, "the new machine has reported", func() bool { said, _ := w.try("explain", "host", "web-2"); return strings.Contains(said, "phase idle") })
	w.end("web-2")
	w.afloat("resume", "--all")
	polltest.Until(w.T, "that is noticed", func() bool {
		said, _ := w.try("explain", "host", "web-1")
		return w.called("retire") > 0 || strings.Contains(said, "web-2 is not responding")
	})
	if w.called("retire") > 0 {
		t.Error("the only machine that works was taken away")
	}
}

// TestBadSuccessorGoesBack: the new machine answers with errors, and loses what little work it had.
func TestBadSuccessorGoesBack(t *testing.T) {
	w := newWorld(t, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no", http.StatusInternalServerError) })
	load := w.replaces("failed 1", "discard", nil)
	t.Logf("%d of %d requests failed (%.1f %%)", load.Failed, load.Requests, 100*float64(load.Failed)/float64(load.Requests))
	if load.Failed == 0 || load.Failed > load.Requests/20 {
		t.Errorf("%d of %d requests failed, want those few that show that the new machine is bad", load.Failed, load.Requests)
	}
	if is := w.balancer.Standing(t); !strings.Contains(is, "web-1: admin 0, weight 100") || !strings.Contains(is, "web-2: admin 0, weight 0") {
		t.Errorf("HAProxy has\n%s", is)
	}
	if said := w.afloat("explain", "host", "web-1"); !strings.Contains(said, "requests failed on the new machine") {
		t.Errorf("explain says %s", said)
	}
}

// TestWorkGoesBack when the rollout is paused, and again to the new machine afterwards. When it
// is aborted the new machine goes, and the old one is as it was.
func TestWorkGoesBack(t *testing.T) {
	w := newWorld(t, draintest.Answer)
	w.host("web-1")
	id := w.begin()
	weights := func(old, fresh string) {
		t.Helper()
		polltest.Until(w.T, "the machines have weights "+old+" and "+fresh, func() bool {
			return w.balancer.Stat(t, "web-1", "weight") == old && w.balancer.Stat(t, "web-2", "weight") == fresh
		})
	}
	weights("75", "25") // and stay so: no requests come by which the new machine could be judged
	if said := w.afloat("explain", "host", "web-1"); !strings.Contains(said, "replacement web-2 has 25% of the traffic") || strings.Contains(said, "permit") {
		t.Errorf("explain says %s", said)
	}
	w.afloat("rollout", "pause", id, "--reason", "wait")
	weights("100", "0")
	w.afloat("rollout", "resume", id, "--reason", "go on")
	weights("75", "25")
	w.afloat("rollout", "abort", id, "--reason", "no more")
	polltest.Until(w.T, "the new machine is taken away", func() bool { return w.called("discard") > 0 })
	weights("100", "0")
	polltest.Until(w.T, "one host is left", func() bool { return !strings.Contains(w.afloat("hosts"), "web-2") })
	if len(w.made) != 1 || w.called("retire") > 0 {
		t.Errorf("%d machines were made, and the provider was called for %v", len(w.made), w.calls)
	}
}

// TestRevertReplacesAgain: the way back from a machine is another one of the image before.
func TestRevertReplacesAgain(t *testing.T) {
	w := newWorld(t, draintest.Answer)
	load := w.replaces("  reverted", "retire", func() {
		polltest.Until(w.T, "the rollout is complete", func() bool { return strings.Contains(w.afloat("rollout", "list"), "complete") })
		w.afloat("rollout", "revert", "r1", "--reason", "the old ones were better")
	})
	if load.Failed > 0 {
		t.Errorf("%d of %d requests failed: %s", load.Failed, load.Requests, load.Kinds())
	}
	polltest.Until(w.T, "only the last machine is left", func() bool {
		hosts := w.afloat("hosts")
		return strings.Contains(hosts, "web-5") && !strings.Contains(hosts, "web-2") && !strings.Contains(hosts, "web-1")
	})
}

// TestGuestThatStaysIsNamed: a virtualisation host does not go before its guests.
func TestGuestThatStaysIsNamed(t *testing.T) {
	w := newWorld(t, draintest.Answer)
	guests := filepath.Join(w.dir, "guests")
	w.check(os.WriteFile(guests, []byte("#!/bin/sh\necho '{\"stay\": [{\"guest\": \"db-7\", \"why\": \"has a disk here\"}]}'\n"), 0o700))
	w.blind, w.rotation = true, `{"provider": "`+guests+`"}`
	w.host("web-1")
	w.begin()
	polltest.Until(w.T, "the guest is named", func() bool {
		return strings.Contains(w.afloat("explain", "host", "web-1"), `guest "db-7" cannot be migrated: "has a disk here"`)
	})
	if w.called("retire") > 0 {
		t.Error("the host was taken away with its guest")
	}
}

// TestAbortWhileItIsMade: the machine that nobody waits for any more goes, and leaves no host behind.
func TestAbortWhileItIsMade(t *testing.T) {
	w := newWorld(t, draintest.Answer)
	w.slow = make(chan struct{})
	w.host("web-1")
	id := w.begin()
	polltest.Until(w.T, "the machine is being made", func() bool { return w.called("create") == 1 })
	w.afloat("rollout", "abort", id, "--reason", "the provider is slow")
	close(w.slow)
	polltest.Until(w.T, "the new machine is taken away", func() bool { return w.called("discard") > 0 })
	polltest.Until(w.T, "one host is left", func() bool { return !strings.Contains(w.afloat("hosts"), "web-2") })
}
