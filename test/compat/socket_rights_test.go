package compat

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

// The last release in which users of the socket reverted alone, and the first in which they did not.
const lastWithSocketRights, firstWithoutSocketRights = "85ca80ef", "2452c9b0"

// guardedServer lets one operator change only one host.
type guardedServer struct {
	*world
	https, nats string
	stop        func()
}

func newGuardedServer(t *testing.T) *guardedServer {
	return &guardedServer{world: newWorld(t, today(t)), https: free(t), nats: free(t), stop: func() {}}
}

// runs replaces the running server with that of a release.
func (g *guardedServer) runs(release string) {
	g.t.Helper()
	g.stop()
	g.server = programsOf(g.t, release)
	g.stop = g.run(g.server, "afloat", "server", "--state", "st", "--advertise", "127.0.0.1", "--listen", g.https, "--listen-nats", g.nats, "--alone", "1")
	g.until("the server to answer", func() bool { _, err := g.try("hosts"); return err == nil })
}

// restores backs the running server up, and runs today's server on that backup.
func (g *guardedServer) restores() {
	g.t.Helper()
	dir := g.t.TempDir()
	key, backup := filepath.Join(dir, "key"), filepath.Join(dir, "backup")
	g.afloat("backup", "keygen", "-o", key)
	g.afloat("backup", "create", "--to", key+".pub", "-o", backup)
	g.stop()
	check(g.t, os.RemoveAll(filepath.Join(g.dir, "st")))
	g.server = today(g.t)
	g.afloat("backup", "restore", "--key", key, "--state", "st", backup)
	g.runs("today")
}

// actsAlone checks whether a command needs no second operator.
func (g *guardedServer) actsAlone(want bool, args ...string) {
	g.t.Helper()
	out, err := g.try(append(args, "--reason", "test")...)
	if err != nil && !strings.Contains(out, "afloat approval confirm") {
		g.t.Fatalf("afloat %v: %v\n%s", args, err, out)
	}
	if got := err == nil; got != want {
		g.t.Fatalf("afloat %v needs no second operator: %v, want %v\n%s", args, got, want, out)
	}
}

func (g *guardedServer) acceptsAlone(want bool) {
	g.t.Helper()
	g.actsAlone(want, "need", "accept", "reboot", "--until", "7d")
}

// hasRights checks the rights on today's server, and that its doctor reports them.
func (g *guardedServer) hasRights(want bool) {
	g.t.Helper()
	g.acceptsAlone(want)
	out, _ := g.try("server", "doctor") // other checks depend on the machine
	if strings.Contains(out, "tighten --socket-users") != want {
		g.t.Errorf("users of the socket have the earlier rights: %v, but the doctor prints:\n%s", want, out)
	}
}

// TestSocketRightsOfStoredState starts today's server on the state that each release left.
func TestSocketRightsOfStoredState(t *testing.T) {
	tested := since(lastWithSocketRights)
	if full() {
		tested = releases
	}
	for _, release := range tested {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			g := newGuardedServer(t)
			g.unpack("release-" + release + "/state.tgz")
			g.runs("today")
			g.hasRights(!slices.Contains(since(firstWithoutSocketRights), release))
			g.afloat("access", "tighten", "--socket-users")
			g.hasRights(false)
		})
	}
}

// TestStoredSocketRights starts today's server on legacy rights that only the store's record of them shows.
func TestStoredSocketRights(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "testdata/socket-rights-1") {
		g := newGuardedServer(t)
		g.unpack(filepath.Base(dir) + "/state.tgz")
		g.runs("today")
		g.hasRights(true)
	}
}

// TestSocketRightsAcrossUpgrades takes a server of release 0.2.0 to today's, with and without 0.3.0 between them.
func TestSocketRightsAcrossUpgrades(t *testing.T) {
	if !full() {
		t.Skip("builds earlier releases: make compat runs it")
	}
	for name, steps := range map[string]func(*guardedServer){
		"straight": func(g *guardedServer) {
			g.runs("today")
			g.hasRights(true)
			g.runs("today")
			g.hasRights(true)
			g.restores()
			g.hasRights(true)
			g.afloat("access", "tighten", "--socket-users")
			g.hasRights(false)
			g.runs("today")
			g.hasRights(false)
			g.restores()
			g.hasRights(false)
		},
		"backup of 0.2.0": func(g *guardedServer) {
			g.restores()
			g.hasRights(true)
		},
		"through 0.3.0": func(g *guardedServer) {
			g.runs(firstWithoutSocketRights)
			g.acceptsAlone(false)
			g.runs("today")
			g.hasRights(false)
			g.runs("today")
			g.hasRights(false)
			g.restores()
			g.hasRights(false)
		},
		"through an idle 0.3.0": func(g *guardedServer) {
			g.runs(firstWithoutSocketRights)
			g.runs("today")
			g.hasRights(false)
		},
		"follower of an idle 0.3.0": func(g *guardedServer) {
			g.runs(firstWithoutSocketRights)
			g.stop()
			// The state directory becomes like that of a cluster's server that has never led.
			check(g.t, os.Remove(filepath.Join(g.dir, "st", "audit.pending")))
			g.write("st/node", []byte("follower\n"))
			g.runs("today")
			g.hasRights(false)
		},
		"backup of 0.3.0": func(g *guardedServer) {
			g.runs(firstWithoutSocketRights)
			g.acceptsAlone(false)
			g.restores()
			g.hasRights(false)
		},
		"backup of an idle 0.3.0": func(g *guardedServer) {
			g.runs(firstWithoutSocketRights)
			g.restores()
			g.hasRights(false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := newGuardedServer(t)
			g.unpack("release-" + lastWithSocketRights + "/state.tgz")
			g.runs(lastWithSocketRights)
			g.acceptsAlone(true)
			steps(g)
		})
	}
}

// TestReleasedCLIRevertsAfterUpgrade reverts a release's rollout with that release's CLI, on today's server.
func TestReleasedCLIRevertsAfterUpgrade(t *testing.T) {
	if !full() {
		t.Skip("builds earlier releases: make compat runs it")
	}
	for release, alone := range map[string]bool{lastWithSocketRights: true, firstWithoutSocketRights: false} {
		t.Run(release, func(t *testing.T) {
			g := newGuardedServer(t)
			released := built(t, release)
			g.server, g.agent = released, released
			g.stop = g.serveAt(g.https, g.nats)
			g.afloat("keygen", "-o", "pub")
			g.joinThree("live", nil)
			g.publish("fix")
			g.afloat("rollout", "start", "policy.yaml")
			g.untilRollout("r1", api.RolloutComplete)
			g.runs("today")
			g.server = released
			g.actsAlone(alone, "rollout", "revert", "r1")
			if alone {
				g.untilRollout("r1", api.RolloutReverted)
			}
		})
	}
}
