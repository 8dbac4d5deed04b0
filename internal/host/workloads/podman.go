package workloads

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/unit"
)

// podman runs Podman's command. That writes to its storage even to answer, so it runs outside the agent's sandbox.
type podman struct{ run boot.Runner }

// onThisHost overrides a setting that points Podman at another host.
const onThisHost = "--remote=false"

// podmanRestart starts the containers with a restart policy at boot, and stops them when it stops.
const podmanRestart = "podman-restart.service"

// podmanRuns reports whether root's Podman has a container. Without one, a question would set up its storage.
func (c *Checker) podmanRuns() bool {
	monitors := unit.HostProcesses(c.Root, func(program string) bool { return program == "conmon" })
	return slices.ContainsFunc(monitors, func(p unit.HostProcess) bool { // CRI-O uses conmon too
		return slices.ContainsFunc(p.Arguments(), func(arg string) bool { return filepath.Base(arg) == "podman" })
	})
}

// containers omits those that do not exist.
func (p podman) containers(ctx context.Context, references []string) (all []container, err error) {
	if len(references) == 0 {
		return nil, nil
	}
	text, failure := p.run(ctx, "podman", append([]string{onThisHost, "container", "inspect", "--"}, references...)...)
	if err := json.Unmarshal([]byte(text), &all); err != nil { // it fails for a missing container, and still prints the others
		return nil, cmp.Or(failure, err)
	}
	for i := range all {
		if check := &all[i].Config.Healthcheck; check.Interval <= 0 { // no timer runs it
			check.Interval = math.MaxInt64
		}
	}
	return all, nil
}

func (p podman) list(ctx context.Context) (all []workload, err error) {
	text, err := p.run(ctx, "podman", onThisHost, "ps", "--quiet", "--no-trunc")
	if err != nil {
		return nil, err
	}
	ids := strings.Fields(text)
	containers, err := p.containers(ctx, ids[:min(len(ids), maxWorkloads)]) // the oldest come first
	for _, c := range containers {
		w := c.workload()
		if owner := c.Config.Labels["PODMAN_SYSTEMD_UNIT"]; unit.IsServiceName(owner) { // an image can set any label
			w.Owner = owner
		}
		if w.AtBoot {
			w.Daemon = podmanRestart
		}
		if w.phase == running && !c.IsInfra && !c.orchestrated() {
			all = append(all, w)
		}
	}
	return all, err
}

func (p podman) inspect(ctx context.Context, earlier []origin) (map[string]workload, error) {
	var references []string
	for _, was := range earlier {
		references = append(references, was.reference())
	}
	containers, err := p.containers(ctx, references)
	all := map[string]workload{}
	for _, c := range containers {
		w := c.workload()
		if i := slices.IndexFunc(earlier, w.succeeds); i >= 0 {
			all[earlier[i].ID] = w
		}
	}
	return all, err
}

func (p podman) start(ctx context.Context, id string) error { return p.inScope(ctx, "start", id) }

func (p podman) restart(ctx context.Context, id string) error { return p.inScope(ctx, "restart", id) }

// inScope gives the container's new monitor a scope of its own. It would otherwise end with the unit that runs the command.
func (p podman) inScope(ctx context.Context, command, id string) error {
	_, err := p.run(ctx, "systemd-run", "--scope", "--quiet", "--collect", "--", "podman", onThisHost, command, "--", id)
	return err
}
