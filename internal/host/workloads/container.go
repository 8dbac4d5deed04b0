package workloads

import (
	"slices"
	"strings"
	"time"
)

// container is what Docker and Podman both tell about a container.
type container struct {
	ID           string `json:"Id"`
	Name, Image  string
	HostnamePath string
	RestartCount int
	IsInfra      bool // Podman's holder of a pod's namespaces
	State        struct {
		Status, Error         string
		ExitCode              int
		StartedAt, FinishedAt time.Time
		Health                containerHealth
		Healthcheck           containerHealth // Podman's name before version 4
	}
	Config struct {
		AttachStdout bool
		Labels       map[string]string
		Healthcheck  struct{ Interval time.Duration }
	}
	HostConfig struct {
		AutoRemove    bool
		RestartPolicy struct{ Name string }
	}
}

type containerHealth struct {
	Status        string
	FailingStreak int
	Log           []struct{ Start string }
}

// orchestratorLabels mark the containers that Swarm, Kubernetes, Nomad and ECS replace and move by themselves.
var orchestratorLabels = []string{"com.docker.swarm.task.id", "io.kubernetes.pod.uid", "com.hashicorp.nomad.alloc_id", "com.amazonaws.ecs.task-arn"}

func (c container) orchestrated() bool {
	return slices.ContainsFunc(orchestratorLabels, func(label string) bool { return c.Config.Labels[label] != "" })
}

func (c container) workload() workload {
	name, policy := strings.TrimPrefix(c.Name, "/"), c.HostConfig.RestartPolicy.Name
	w := workload{title: "container " + name, phase: c.phase(), autoRemove: c.HostConfig.AutoRemove, health: c.health()}
	w.finished, w.exitCode, w.startError = c.State.FinishedAt, c.State.ExitCode, causeIn(c.State.Error)
	w.origin = origin{ID: c.ID, Name: name, Image: c.Image, Started: c.State.StartedAt, Restarts: c.RestartCount}
	w.UnlessStopped = policy == "unless-stopped"
	w.AtBoot = policy == "always" || w.UnlessStopped
	// Compose attaches to every container, and labels those of "compose run".
	compose := c.Config.Labels["com.docker.compose.oneoff"]
	inForeground := c.Config.AttachStdout && compose == "" && slices.Contains([]string{"", "no"}, policy)
	w.OneOff = w.autoRemove || inForeground || compose == "True"
	return w
}

// causeIn shortens a runtime's error. That is a chain of wrapped errors, so the cause is at its end.
func causeIn(text string) string {
	if over := len(text) - maxText; over > 0 {
		_, rest, _ := strings.Cut(text[over:], " ")
		return "... " + rest
	}
	return text
}

func (c container) phase() phase {
	switch status := c.State.Status; {
	case status == "running":
		return running
	case status == "restarting":
		return restarting
	case !slices.Contains([]string{"exited", "stopped", "created", "configured"}, status): // paused, stopping or being removed
		return halted
	case c.State.Error != "":
		return refused
	}
	return exited
}

func (c container) health() health {
	state := c.State.Health
	if state.Status == "" {
		state = c.State.Healthcheck
	}
	h := health{status: state.Status, failures: state.FailingStreak, interval: c.Config.Healthcheck.Interval}
	if n := len(state.Log); n > 0 {
		h.probed, _ = time.Parse(time.RFC3339Nano, state.Log[n-1].Start) // it is outdated without a time
	}
	return h
}

// succeeds reports whether a container is an earlier one, or the copy that the earlier one's service has made of it.
func (w workload) succeeds(was origin) bool {
	recreated := was.Owner != "" && w.Name == was.Name && w.Image == was.Image
	return w.ID == was.ID || recreated
}

// reference returns what to ask a runtime for, to find a container or its successor.
func (o origin) reference() string {
	if o.Owner != "" {
		return o.Name
	}
	return o.ID
}
