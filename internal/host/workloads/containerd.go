package workloads

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/boot"
)

// containerd runs ctr. The ID of a workload is NAMESPACE/CONTAINER.
type containerd struct {
	ask    boot.Runner
	socket string
}

const (
	// podNamespace has Kubernetes' containers. Only the cluster knows why one pod has ended, so they are one workload.
	podNamespace = "k8s.io"
	// dockerNamespace has the containers that Docker answers for.
	dockerNamespace = "moby"
	maxNamespaces   = 16
	// keptRunning selects the containers that containerd's restart monitor starts again after any exit, and at boot.
	keptRunning = `labels."containerd.io/restart.status"==running,labels."containerd.io/restart.explicitly-stopped"!=true,` +
		`labels."containerd.io/restart.policy"~="^(always|unless-stopped)$"`
)

func (c containerd) words(ctx context.Context, namespace string, args ...string) ([]string, error) {
	text, err := c.ask(ctx, "ctr", append([]string{"--address", c.socket, "--namespace", namespace}, args...)...)
	return strings.Fields(text), err
}

// workloads returns those of a namespace that run or should. It reads the columns TASK, PID and STATUS.
func (c containerd) workloads(ctx context.Context, namespace string) (map[string]workload, error) {
	tasks, err := c.words(ctx, namespace, "tasks", "list")
	if err != nil {
		return nil, err
	}
	phases := map[string]phase{}
	for row := range slices.Chunk(tasks, 3) {
		switch row[len(row)-1] {
		case "RUNNING":
			phases[row[0]] = running
		case "PAUSED", "PAUSING":
			phases[row[0]] = halted
		}
	}
	if namespace == podNamespace {
		return c.pods(ctx, len(phases) > 0)
	}
	kept, err := c.words(ctx, namespace, "containers", "list", "--quiet", keptRunning)
	for _, id := range kept {
		if _, hasTask := phases[id]; !hasTask {
			phases[id] = restarting
		}
	}
	all := map[string]workload{}
	for id, p := range phases {
		w := workload{title: "container " + namespace + "/" + ShortID(id), phase: p, finished: time.Now(), exitCode: -1}
		w.origin = origin{ID: namespace + "/" + id, AtBoot: slices.Contains(kept, id)}
		all[w.ID] = w
	}
	return all, err
}

// pods returns the workload that stands for all pods. The kubelet deletes the containers of a pod that has left the node.
func (c containerd) pods(ctx context.Context, anyRuns bool) (map[string]workload, error) {
	w := workload{title: "Kubernetes pods", phase: running, origin: origin{ID: podNamespace + "/", AtBoot: true}}
	if !anyRuns {
		containers, err := c.words(ctx, podNamespace, "containers", "list", "--quiet")
		if len(containers) == 0 {
			return nil, err
		}
		w.phase = awaited
	}
	return map[string]workload{w.ID: w}, nil
}

func (c containerd) list(ctx context.Context) (all []workload, err error) {
	namespaces, err := c.words(ctx, "default", "namespaces", "list", "--quiet")
	namespaces = slices.DeleteFunc(namespaces, func(name string) bool { return strings.HasSuffix(name, dockerNamespace) })
	for _, namespace := range namespaces[:min(len(namespaces), maxNamespaces)] {
		found, err := c.workloads(ctx, namespace)
		if err != nil {
			return nil, err
		}
		for _, w := range found {
			if w.phase == running {
				all = append(all, w)
			}
		}
	}
	slices.SortFunc(all, func(a, b workload) int { return strings.Compare(a.ID, b.ID) })
	return all[:min(len(all), maxWorkloads)], err
}

func (c containerd) inspect(ctx context.Context, earlier []origin) (map[string]workload, error) {
	all, asked := map[string]workload{}, map[string]map[string]workload{}
	for _, was := range earlier {
		namespace, _, _ := strings.Cut(was.ID, "/")
		if _, known := asked[namespace]; !known {
			found, err := c.workloads(ctx, namespace)
			if err != nil {
				return nil, err
			}
			asked[namespace] = found
		}
		all[was.ID] = asked[namespace][was.ID]
	}
	return all, nil
}

// start is never due: a restart of containerd stops no container, and its monitor starts those that should run.
func (containerd) start(context.Context, string) error { return errors.ErrUnsupported }

// stopWithin is how long a container may take to end after SIGTERM, as with nerdctl's own stop.
const stopWithin = 10 * time.Second

// restart ends a container's task, and leaves its start to the monitor. Only one that the monitor keeps running can have failed.
func (c containerd) restart(ctx context.Context, id string) error {
	namespace, name, _ := strings.Cut(id, "/")
	pid := func() string {
		tasks, _ := c.words(ctx, namespace, "tasks", "list") // without an answer, no signal is sent
		for row := range slices.Chunk(tasks, 3) {
			if row[0] == name && row[len(row)-1] == "RUNNING" {
				return row[1]
			}
		}
		return ""
	}
	old := pid()
	if old == "" { // as for the pods, which have no task of that name
		return errors.ErrUnsupported
	}
	for _, signal := range []string{"SIGTERM", "SIGKILL"} {
		if _, err := c.words(ctx, namespace, "tasks", "kill", "--signal", signal, name); err != nil {
			return err
		}
		limited, cancel := context.WithTimeout(ctx, stopWithin)
		defer cancel()
		for range wait.Poll(limited, time.Second) {
			if pid() != old {
				return nil
			}
		}
	}
	return context.DeadlineExceeded
}

// ShortID returns the usual abbreviation of a container's random ID, and any other ID as it is.
func ShortID(id string) string {
	const random, short = 64, 12
	if len(id) == random {
		return id[:short]
	}
	return id
}
