package compat

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/client"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

// TestStateDirectory starts the server on both layouts of its state directory.
func TestStateDirectory(t *testing.T) {
	for _, name := range []string{"state-1", "state-2"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, today(t))
			w.unpack(name + "/state.tgz")
			w.serve()
			token, err := wire.ParseToken(string(fixture(t, name+"/token.txt")))
			check(t, err)
			w.prints(`[{"name": "web1", "labels": {"zone": "a"}, "report": {"boot": "boot-1", "kernel": {"build_id": "aa"}}}]`, "hosts")
			w.prints(`[{"id": "`+token.ID+`", "uses": 2, "by": "op"}]`, "token", "list")
			w.prints(`[{"state": "present", "manifest": {"name": "fix"}}]`, "bundle", "list")
			if first := w.audit()[0]; first.What != "bundle.add" || first.Who.Name != "op" {
				t.Errorf("first audit record: %+v", first)
			}
		})
	}
}

// prints checks that a command's JSON output contains the values of want.
func (w *world) prints(want string, args ...string) {
	w.t.Helper()
	compattest.Whole(w.t, []byte(want), json.RawMessage(w.json(args...)))
}

// audit returns the audit trail after verifying its chain.
func (w *world) audit() []audit.Record {
	w.t.Helper()
	records := decode[[]audit.Record](w.t, w.json("audit"))
	_, err := audit.Verify(records)
	check(w.t, err)
	return records
}

// timeDependent are the output fields that change with the clock or with the hosts' connections.
var timeDependent = []string{"seen", "connected", "silent", "state"}

// TestReleaseState starts the server on the state that each release left, and compares its
// answers with those that the release gave.
func TestReleaseState(t *testing.T) {
	for _, release := range releases {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, today(t))
			w.unpack("release-" + release + "/state.tgz")
			w.serve()
			for _, command := range []string{"hosts", "token list", "bundle list"} {
				stored := w.read("said/" + strings.Fields(command)[0])
				compattest.Whole(t, stored, json.RawMessage(w.json(strings.Fields(command)...)), timeDependent...)
			}
			stored := w.read("said/audit")
			before, now := decode[[]audit.Record](t, stored), w.audit()
			compattest.Whole(t, stored, now[:min(len(before), len(now))])
			for id, state := range map[string]string{"r1": "complete", "r2": "paused"} {
				old, got := decode[api.RolloutDetail](t, w.read("said/"+id)), decode[api.RolloutDetail](t, w.json("rollout", "status", id))
				if got.Name != old.Name || got.Target != old.Target || !got.Started.Equal(old.Started) || string(got.State) != state {
					t.Errorf("rollout %s: got %+v, stored %+v", id, got, old)
				}
			}
			w.checkAgentState()
			if release != "dafb397" {
				w.checkLaterState()
			}
		})
	}
}

func (w *world) checkAgentState() {
	dir := filepath.Join(w.dir, "web1", "state")
	identity, err := client.LoadIdentity(dir)
	check(w.t, err)
	compattest.Whole(w.t, w.read("web1/state/identity.json"), identity)
	compattest.Decodes[agent.Settings](w.t, w.read("web1/etc/agent.json"))
	j, err := disk.ReadJournal(dir)
	check(w.t, err)
	if len(j.Loaded) != 1 || j.Loaded[0].Digest != j.Desired.Live {
		w.t.Errorf("the journal has %+v loaded, want the desired %s", j.Loaded, j.Desired.Live)
	}
}

// checkLaterState checks what the first release did not store.
func (w *world) checkLaterState() {
	compattest.Whole(w.t, w.read("said/access"), json.RawMessage(w.json("access", "list")), timeDependent...)
	_, err := enrol.ParseKey(decode[api.CreatedKey](w.t, w.read("said/key")).Key)
	check(w.t, err)
	_, err = audit.ParseHead(strings.TrimSpace(string(w.read("said/audit.head"))))
	check(w.t, err)
	if out, _ := w.try("status"); !strings.Contains(strings.Join(strings.Fields(out), " "), "odd latency") {
		w.t.Errorf("the emergency stop is lost:\n%s", out)
	}
	if out, err := w.try("bundle", "add", "withdrawn.afloat"); err == nil || !strings.Contains(out, "withdr") {
		w.t.Errorf("the publisher's withdrawals are lost: %v\n%s", err, out)
	}
	w.afloat("resume", "--all")
	// Only a CVE of the stored data starts a rollout.
	for id, code := range map[string]int{"CVE-2026-0001": 0, "CVE-2026-0002": 1} {
		w.write("cve.yaml", []byte("name: cve\ntarget: {cve: "+id+"}\n"))
		w.exits(code, "afloat", "rollout", "start", "cve.yaml", "--supersede", "r2")
	}
}
