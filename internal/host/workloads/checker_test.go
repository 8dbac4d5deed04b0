package workloads

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/signals"
)

// dockerHost imitates Docker and systemd below a root of its own. The regressions suite has the real programs.
type dockerHost struct {
	Checker
	mu         sync.Mutex
	containers []*container
	requests   int
	idle       bool
	journal    string
}

func newDockerHost(t *testing.T) *dockerHost {
	h := &dockerHost{}
	h.Root, h.Ask = t.TempDir(), h.ask
	if err := os.Mkdir(filepath.Join(h.Root, "run"), 0o700); err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("unix", filepath.Join(h.Root, "run/docker.sock"))
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: h}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return h
}

func (h *dockerHost) add(name string, edit func(*container)) {
	c := &container{ID: name, Name: "/" + name}
	c.State.Status, c.State.StartedAt = "running", time.Now().Add(-time.Hour)
	edit(c)
	h.containers = append(h.containers, c)
}

func (h *dockerHost) ask(_ context.Context, name string, _ ...string) (string, error) {
	switch {
	case name == "journalctl":
		return h.journal, nil
	case h.idle:
		return "Id=docker.service\nActiveState=inactive\n", nil
	}
	return "Id=docker.service\nActiveState=active\nUnitFileState=enabled\n", nil
}

func (h *dockerHost) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.requests++
	id, verb, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/containers/"), "/")
	switch i := slices.IndexFunc(h.containers, func(c *container) bool { return c.ID == id }); {
	case id == "json":
		_ = json.NewEncoder(w).Encode(h.containers)
	case i < 0:
		w.WriteHeader(http.StatusNotFound)
	case verb == "start":
		h.containers[i].State.Status, h.containers[i].State.StartedAt = "running", time.Now()
	default:
		_ = json.NewEncoder(w).Encode(h.containers[i])
	}
}

// restart stops all containers with the daemon.
func (h *dockerHost) restart() {
	h.mu.Lock()
	defer h.mu.Unlock()
	const entry = `{"MESSAGE_ID":%q,"_SOURCE_REALTIME_TIMESTAMP":"%d"}` + "\n"
	now := time.Now().Add(time.Second)
	h.journal = fmt.Sprintf(entry+entry, "de5b426a63be47a7b6ac3eaac82e2f6f", now.UnixMicro(), "39f53479d3a045ac8e11786248231fbf", now.Add(time.Second).UnixMicro())
	h.containers = slices.DeleteFunc(h.containers, func(c *container) bool { return c.HostConfig.AutoRemove })
	for _, c := range h.containers {
		c.State.Status, c.State.FinishedAt = "exited", now.Add(time.Millisecond)
	}
}

func TestStartsOnlyWhatNothingElseOwns(t *testing.T) {
	h := newDockerHost(t)
	label := func(key, value string) func(*container) {
		return func(c *container) { c.Config.AttachStdout, c.Config.Labels = true, map[string]string{key: value} }
	}
	h.add("store", func(*container) {})
	h.add("service", label("com.docker.compose.oneoff", "False"))
	h.add("migration", label("com.docker.compose.oneoff", "True"))
	h.add("task", label("com.docker.swarm.task.id", "1"))
	h.add("shell", func(c *container) { c.Config.AttachStdout = true })
	h.add("scratch", func(c *container) { c.HostConfig.AutoRemove = true })
	before, err := h.Find(t.Context(), signals.Query{})
	if err != nil || len(h.Read(t.Context(), signals.Query{}, before).In(signals.Works)) != 5 {
		t.Fatalf("found %+v, %v", before, err)
	}
	if got := h.Endangered(t.Context(), []string{"nginx.service"}, false); len(got) > 0 {
		t.Errorf("warnings without a restart of Docker: %q", got)
	}
	const warning = "the update may restart docker.service, and that would destroy container scratch, which was started with --rm"
	if got := h.Endangered(t.Context(), []string{"docker.service"}, false); len(got) != 3 || !slices.Contains(got, warning) {
		t.Errorf("warnings: %q", got)
	}

	h.restart()
	q := signals.Query{Began: time.Now(), Since: time.Now()}
	for range 2 { // a reading starts nothing
		if failing := h.Read(t.Context(), q, before).In(signals.Fails); len(failing) != 2 {
			t.Errorf("failing: %+v", failing)
		}
	}
	result, tried := h.Start(t.Context(), q, before, nil)
	want := signals.Revived{Started: []string{"container store", "container service"}, Ended: []string{"container migration", "container shell", "container scratch"}}
	if !result.Equal(want) {
		t.Errorf("got %+v, want %+v", result, want)
	}
	h.restart()
	if _, again := h.Start(t.Context(), q, before, tried); len(again) > 0 {
		t.Errorf("started twice: %v", again)
	}
}

func TestAnIdleDaemonGetsNoRequest(t *testing.T) {
	h := newDockerHost(t)
	h.add("store", func(*container) {})
	before, _ := h.Find(t.Context(), signals.Query{})
	h.idle, h.requests = true, 0
	q := signals.Query{Began: time.Now(), Since: time.Now()}
	found, err := h.Find(t.Context(), q)
	h.Read(t.Context(), q, before)
	h.Start(t.Context(), q, before, nil)
	if len(before) != 1 || len(found) > 0 || err != nil || h.requests > 0 {
		t.Errorf("found %d, then %d with %d requests: %v", len(before), len(found), h.requests, err)
	}
}

func TestWhichClientOwnsAContainer(t *testing.T) {
	c := container{Name: "/shop"}
	c.Config.Labels = map[string]string{"com.docker.compose.project.working_dir": "/srv/shop"}
	for command, want := range map[string]bool{
		"/ docker run --rm --name shop image":          true,
		"/ docker run --name=shop image":               true,
		"/ docker start -a shop":                       true,
		"/ docker logs -f shop":                        false,
		"/srv/shop docker compose up":                  true,
		"/ docker compose -f /srv/shop/compose.yml up": true,
		"/srv/blog docker compose up":                  false,
	} {
		words := strings.Fields(command)
		if got := (dockerClient{dir: words[0], args: words[1:]}).runs(c); got != want {
			t.Errorf("%s: got %t", command, got)
		}
	}
}

func TestGuestStates(t *testing.T) {
	want := map[string]phase{"mail": running, "it's off": halted, "migrated": halted, "paused": halted, "dead": crashed, "failed": refused}
	states := map[string][2]int{"mail": {1, 1}, "it's off": {5, 1}, "migrated": {5, 4}, "paused": {3, 2}, "dead": {5, 3}, "failed": {5, 6}}
	logs := t.TempDir()
	for reason, p := range map[string]phase{"crashed": crashed, "destroyed": halted, "unknown": exited} { // after a restart of the daemon
		want[reason], states[reason] = p, [2]int{5, 0}
		text := strings.Repeat("2027-01-04 18:05:09.031+0000: shutting down, reason=failed\n", 9) + "2027-01-04 18:05:11.412+0000: shutting down, reason=" + reason + "\n"
		if err := os.WriteFile(filepath.Join(logs, reason+".log"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	virsh := func(_ context.Context, _ string, args ...string) (text string, _ error) {
		if slices.Contains(args, "--autostart") {
			return "mail\n", nil
		}
		for name, s := range states {
			text += fmt.Sprintf("Domain: '%s'\n  state.state=%d\n  state.reason=%d\n", name, s[0], s[1])
		}
		return text, nil
	}
	got, _ := libvirt{ask: virsh, logs: logs}.inspect(t.Context(), nil)
	for name, p := range want {
		if got[name].phase != p {
			t.Errorf("%s: got phase %d, want %d", name, got[name].phase, p)
		}
	}
	if listed, _ := (libvirt{ask: virsh}).list(t.Context()); len(listed) != 1 || !listed[0].AtBoot {
		t.Errorf("running: %+v", listed)
	}
}
