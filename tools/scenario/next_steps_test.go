package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/server/attention"
	"github.com/afloat-project/afloat/test/nextstep"
)

// TestNextSteps plays each attention script until its item is raised, and runs the steps that are offered then.
// Each step that changes something gets a play of its own.
func TestNextSteps(t *testing.T) {
	for _, kind := range attention.Kinds() {
		t.Run(string(kind.Name), func(t *testing.T) {
			t.Parallel()
			script, err := os.ReadFile(filepath.Join("testdata", "attention", string(kind.Name)+".txt"))
			if err != nil {
				t.Fatal(err)
			}
			trouble, _, _ := strings.Cut(string(script), "\nexpect raised "+string(kind.Name)+"\n")
			p := stepPlayer{t, trouble, t.TempDir()}
			var reading []nextstep.Step
			for _, step := range p.offered() {
				if step.Reads() {
					reading = append(reading, step)
				} else {
					p.run(step)
				}
			}
			p.run(reading...)
		})
	}
}

// stepPlayer runs commands after a script. They leave their results in dir.
type stepPlayer struct {
	*testing.T
	script, dir string
}

func (p stepPlayer) play(lines ...string) {
	if out, err := playText(p.T, p.script+"\n"+strings.Join(lines, "\n")+"\n"); err != nil {
		p.Fatalf("%v\n\n%s", err, out)
	}
}

func (p stepPlayer) read(name string) string {
	text, err := os.ReadFile(filepath.Join(p.dir, name))
	if err != nil {
		p.Fatal(err)
	}
	return string(text)
}

func readJSON[T api.Overview | []api.Host](p stepPlayer, name string) (value T) {
	if err := json.Unmarshal([]byte(p.read(name)), &value); err != nil {
		p.Fatalf("%s: %v", name, err)
	}
	return value
}

func (p stepPlayer) offered() []nextstep.Step {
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

func (p stepPlayer) run(steps ...nextstep.Step) {
	lines := []string{"key second admin", "$ afloat host list -o json >" + p.dir + "/before"}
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
