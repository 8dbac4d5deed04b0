package compat

import (
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/client"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

func TestRotatedServerKeys(t *testing.T) {
	copied := t.TempDir()
	check(t, os.CopyFS(copied, os.DirFS("testdata/server-keys-1")))
	dir, err := os.OpenRoot(copied + "/server")
	check(t, err)
	defer dir.Close()
	server, err := enrol.Load(dir)
	check(t, err)
	keys := server.Keys()
	if len(keys.All) != 3 || len(keys.Active()) != 2 || keys.All[0].LastEpoch != 7 || len(keys.Successions("")) != 2 {
		t.Errorf("the server has %d generations, of which %d are active", len(keys.All), len(keys.Active()))
	}
	id, err := client.LoadIdentity(copied + "/host")
	check(t, err)
	link, err := client.New(client.Options{State: copied + "/host", Log: slog.New(slog.DiscardHandler)}, id)
	check(t, err)
	if !link.OrderKey().Equal(server.OrdersKey().Public()) {
		t.Error("the host does not trust the newest order key")
	}
}

// TestServerKeyRotationAndReleasedPrograms rotates the server's keys under the agent and CLI of release 0.2.0.
func TestServerKeyRotationAndReleasedPrograms(t *testing.T) {
	if testing.Short() {
		t.Skip("builds an earlier version")
	}
	const lastWithoutSuccessions = "85ca80ef"
	w := newWorld(t, today(t))
	released := built(t, lastWithoutSuccessions)
	w.agent = released
	https := w.serve()
	w.join()
	newKey := func() string { return decode[api.CreatedKey](t, w.json("access", "create", "ci")).Key }
	before := newKey()
	w.afloat("server", "rotate-keys")
	for _, key := range []string{before, newKey()} {
		login := w.command(released, "afloat", "login", "https://"+https)
		login.Env = append(login.Env, "AFLOAT_KEY="+key, "XDG_CONFIG_HOME="+t.TempDir())
		if out, err := login.CombinedOutput(); err != nil {
			t.Errorf("login: %v\n%s", err, out)
		}
	}
	w.kill()
	w.start()
	w.publish("old")
	w.afloat("rollout", "start", "policy.yaml")
	w.until("the released agent to take an order", func() bool { out, _ := w.try("rollout", "list"); return strings.Contains(out, "complete") })
	if out, err := w.try("server", "retire-keys"); err == nil || !strings.Contains(out, "1 host with an older agent") {
		t.Fatalf("retire-keys: %v\n%s", err, out)
	}

	// An upgrade of the agent is enough, even after the retirement has cut the host off.
	w.afloat("server", "retire-keys", "--force")
	w.kill()
	w.agent = today(t)
	w.start()
	w.until("the upgraded agent to follow", func() bool {
		keys := decode[api.ServerKeys](t, w.json("server", "keys"))
		return keys.OlderAgents.Count+keys.Pending.Count == 0
	})
	w.publish("new")
	w.afloat("rollout", "start", "policy.yaml")
	w.until("an order under the new key", func() bool { return w.live() == "new" })
}

// TestReleasedProgramsFollowKeyRotation covers the TLS protocols with which agents and the CLI learn new keys.
func TestReleasedProgramsFollowKeyRotation(t *testing.T) {
	if !full() {
		t.Skip("builds earlier releases: make compat runs it")
	}
	const firstWithSuccessions = "2452c9b0"
	for _, release := range since(firstWithSuccessions) {
		t.Run(release, func(t *testing.T) {
			w := newWorld(t, today(t))
			w.agent = built(t, release)
			https := w.serve()
			w.join()
			w.kill()
			w.afloat("server", "rotate-keys")
			login := w.command(w.agent, "afloat", "login", "https://"+https)
			key := decode[api.CreatedKey](t, w.json("access", "create", "ci")).Key
			login.Env = append(login.Env, "AFLOAT_KEY="+key, "XDG_CONFIG_HOME="+t.TempDir())
			if out, err := login.CombinedOutput(); err != nil {
				t.Errorf("login: %v\n%s", err, out)
			}
			w.afloat("server", "retire-keys", "--force")
			w.start()
			w.publish("fix")
			w.afloat("rollout", "start", "policy.yaml")
			w.until("an order under the new key", func() bool { return w.live() == "fix" })
		})
	}
}
