package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
)

// fakeHost is a real agent on the fake kernel, boot loader and package manager in a directory.
type fakeHost struct {
	w          *world
	name, kind string
	kernel     *agenttest.Kernel
	agent      programs
	kill       func()
}

// joinThree starts three hosts for one kind of rollout, each with some files.
func (w *world) joinThree(kind string, files map[string]string) (hosts []*fakeHost) {
	for place := range 3 {
		name := fmt.Sprint(kind, place)
		for file, text := range files {
			check(w.t, os.MkdirAll(filepath.Dir(filepath.Join(w.dir, name, file)), 0o755))
			w.write(filepath.Join(name, file), []byte(text))
		}
		k, err := agenttest.NewKernel(filepath.Join(w.dir, name, "kernel"))
		check(w.t, err)
		h := &fakeHost{w: w, name: name, kind: kind, kernel: k, agent: w.agent}
		token := decode[api.CreatedToken](w.t, w.json("token", "create", "--mode", "act", "--label", "kind="+kind, "--label", fmt.Sprint("place=", place)))
		if out, err := h.command("join", "--server", token.Server, "--token", token.Token, "--publisher-key", "pub.pub", "--name", name).CombinedOutput(); err != nil {
			w.t.Fatalf("join: %v\n%s", err, out)
		}
		h.start()
		hosts = append(hosts, h)
	}
	for _, h := range hosts {
		w.until(h.name+" to report", func() bool { return h.report().Mode == api.ModeAct })
	}
	return hosts
}

func (h *fakeHost) command(args ...string) *exec.Cmd {
	cmd := h.w.command(h.agent, "afloat-agent", append([]string{"--state", h.name + "/state", "--config", h.name + "/etc"}, args...)...)
	cmd.Env = append(cmd.Env, "AFLOAT_TEST_KERNEL="+h.kernel.Dir(), "AFLOAT_TEST_CHECKS=1")
	return cmd
}

func (h *fakeHost) start() {
	if h.kind == "packages" {
		h.kill = h.w.runPackageAgent(h.agent, h.name)
		return
	}
	h.kill = h.w.background(h.command("run", "--proven-after=1s"))
}

func (h *fakeHost) restart(agent programs) {
	h.kill()
	h.agent = agent
	h.start()
}

func (h *fakeHost) goesDown() bool { return h.kernel.Going(h.w.t.Context()) != "" }

// bootIfDown completes a reboot that the agent has begun.
func (h *fakeHost) bootIfDown() {
	if h.goesDown() {
		h.kill()
		check(h.w.t, h.kernel.Reboot())
		h.start()
	}
}

func (h *fakeHost) report() api.Report {
	for _, x := range decode[[]api.Host](h.w.t, h.w.json("hosts")) {
		if x.Name == h.name && x.Report != nil {
			return *x.Report
		}
	}
	return api.Report{}
}

// hasPatches checks how many live patches the host runs, and that it has loaded only one.
func (h *fakeHost) hasPatches(want int) {
	loads, err := h.kernel.Loads()
	check(h.w.t, err)
	if live := h.report().Live; len(live) != want || len(loads) != 1 {
		h.w.t.Errorf("%s runs %+v after %d loads, want %d live patches after 1 load", h.name, live, len(loads), want)
	}
}
