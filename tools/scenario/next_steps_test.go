package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/server/attention"
	"github.com/afloat-project/afloat/test/nextstep"
)

// TestNextSteps plays each attention script until its item is raised, and runs the steps that are offered then.
// Each step that changes something gets a play of its own. The steps that only read share the first.
func TestNextSteps(t *testing.T) {
	for _, kind := range attention.Kinds() {
		t.Run(string(kind.Name), func(t *testing.T) {
			t.Parallel()
			script, err := os.ReadFile(filepath.Join("testdata", "attention", string(kind.Name)+".txt"))
			if err != nil {
				t.Fatal(err)
			}
			trouble, _, _ := strings.Cut(string(script), "\nexpect raised "+string(kind.Name)+"\n")
			p := &stepPlayer{T: t, script: trouble, dir: t.TempDir()}
			defer p.closeWorld()
			offered := p.offered()
			p.run(slices.DeleteFunc(slices.Clone(offered), func(step nextstep.Step) bool { return !step.Reads() })...)
			for _, step := range slices.DeleteFunc(offered, nextstep.Step.Reads) {
				p.run(step)
				p.closeWorld()
			}
		})
	}
}

// stepPlayer runs commands after a script. They leave their results in dir.
type stepPlayer struct {
	*testing.T
	script, dir string
	runner      *runner // nil until the script is played, and once a step has changed its world
	out         strings.Builder
	hasSecond   bool // the world has a second administrator
}

func (p *stepPlayer) play(lines ...string) {
	if p.runner == nil {
		w, err := newWorld(p.Context())
		if err != nil {
			p.Fatal(err)
		}
		p.out.Reset()
		p.runner, lines = newRunner(w, &p.out), slices.Insert(lines, 0, p.script)
	}
	if err := p.runner.play(p.Context(), strings.NewReader(strings.Join(lines, "\n"))); err != nil {
		p.Fatalf("%v\n\n%s", err, &p.out)
	}
}

func (p *stepPlayer) closeWorld() {
	if p.runner == nil {
		return
	}
	if err := p.runner.close(); err != nil {
		p.Error(err)
	}
	p.runner, p.hasSecond = nil, false
}

func (p *stepPlayer) read(name string) string {
	text, err := os.ReadFile(filepath.Join(p.dir, name))
	if err != nil {
		p.Fatal(err)
	}
	return string(text)
}

func readJSON[T api.Overview | []api.Host](p *stepPlayer, name string) (value T) {
	if err := json.Unmarshal([]byte(p.read(name)), &value); err != nil {
		p.Fatalf("%s: %v", name, err)
	}
	return value
}

func (p *stepPlayer) offered() []nextstep.Step {
	p.play("$ cd " + p.dir + `; afloat status -o json >status; afloat host list -o json >hosts; for h in $(sed -n 's/^    "id": "\(.*\)",/\1/p' hosts); do afloat host explain $h >$h; done`)
	steps := nextstep.OfStatus(readJSON[api.Overview](p, "status"))
	if len(steps) == 0 {
		p.Error("the status offers no step")
	}
	for _, h := range readJSON[[]api.Host](p, "hosts") {
		steps = append(steps, nextstep.OfExplanation(h.Name, p.read(h.ID))...)
	}
	return nextstep.Distinct(steps)
}

func (p *stepPlayer) run(steps ...nextstep.Step) {
	if !p.hasSecond {
		p.play("key second admin")
		p.hasSecond = true
	}
	lines := []string{"$ afloat host list -o json >" + p.dir + "/before"}
	for i, step := range steps {
		who := "$"
		if strings.HasPrefix(step.Command, "afloat approval confirm") {
			who = "as second"
		}
		lines = append(lines, fmt.Sprintf("%s %s >%s/%d.out 2>%[3]s/%[4]d.err; echo $? >%[3]s/%[4]d.exit", who, step.Line(), p.dir, i))
	}
	p.play(append(lines, "$ afloat host list -o json >"+p.dir+"/after")...)
	for i, step := range steps {
		exit, _ := strconv.Atoi(strings.TrimSpace(p.read(fmt.Sprint(i, ".exit")))) // the shell has written a number
		if err := step.Judge(exit, p.read(fmt.Sprint(i, ".out"))); err != nil {
			p.Errorf("%v\n%s", err, p.read(fmt.Sprint(i, ".err")))
		}
		if err := step.Covers(changedHosts(readJSON[[]api.Host](p, "before"), readJSON[[]api.Host](p, "after"))); err != nil {
			p.Error(err)
		}
	}
}

// changedHosts returns the hosts whose mode, pause or quarantine differs.
func changedHosts(before, after []api.Host) (changed api.HostSample) {
	settings := func(h api.Host) string { return fmt.Sprint(h.Mode, h.Pause, h.QuarantinedSince, h.Revoked) }
	was := map[string]string{}
	for _, h := range before {
		was[h.ID] = settings(h)
	}
	for _, h := range after {
		if was[h.ID] != settings(h) {
			changed.Count, changed.Names = changed.Count+1, append(changed.Names, h.Name)
		}
	}
	return changed
}
