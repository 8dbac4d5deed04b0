package lab

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Join is what a guest's agent needs to join a server.
type Join struct {
	Server string // https://10.0.2.2:PORT for a server on this machine
	Token  string
	// Publishers are pinned on the host: the operator brings their keys there,
	// no server ever does. At least one.
	Publishers []Publisher
	// RunFlags are further flags of `afloat-agent run`, such as --proven-after=10s.
	RunFlags []string
}

// Publisher is a named public key in PEM.
type Publisher struct {
	Name string
	Key  []byte
}

// agentStart is the script that init.sh's respawn loop runs. It is on the data
// disk, so a joined guest's agent starts at every boot.
const agentStart = "/data/lab/agent"

// Joined says whether the guest has joined a server.
func (h *Host) Joined(ctx context.Context) (bool, error) {
	mark := agentStart
	if h.Full() {
		mark = "/var/lib/afloat/identity.json"
	}
	r, err := h.Exec(ctx, "test", "-e", mark)
	return r.Code == 0 && err == nil, err
}

// Join lets the guest's agent join and starts it, now and at every boot. A full
// guest gets it as a host does: from its package.
func (h *Host) Join(ctx context.Context, j Join) error {
	if h.Full() {
		if err := h.InstallAgent(ctx); err != nil {
			return err
		}
	}
	if err := h.Enroll(ctx, j); err != nil {
		return err
	}
	return h.StartAgent(ctx, j.RunFlags...)
}

// Enroll is the step of Join between InstallAgent and StartAgent.
func (h *Host) Enroll(ctx context.Context, j Join) error {
	for _, p := range j.Publishers {
		pinned := filepath.Join("/etc/afloat/publishers.d", filepath.Base(p.Name)+".pub")
		if err := h.Put(ctx, pinned, 0o644, p.Key); err != nil {
			return err
		}
	}
	_, err := h.Run(ctx, h.withoutSystemd("afloat-agent", "join", "--server", j.Server, "--token", j.Token)...)
	if err != nil {
		return fmt.Errorf("join %s: %w", h.Name, err)
	}
	return nil
}

// StartAgent starts the agent, now and at every boot, with further flags for
// `afloat-agent run`. After a kill it is back in about a second.
func (h *Host) StartAgent(ctx context.Context, flags ...string) error {
	if h.Full() {
		return h.startAgentUnit(ctx, flags)
	}
	if slices.Contains(flags, "--replaceable") { // it leaves rotation by itself
		if err := h.configureAgent(ctx, nil); err != nil {
			return err
		}
	}
	var script strings.Builder
	script.WriteString("#!/bin/sh\nexec /bin/afloat-agent run")
	for _, f := range flags {
		script.WriteString(" '" + f + "'")
	}
	return h.Put(ctx, agentStart, 0o755, []byte(script.String()+"\n"))
}

// configureScript replaces the lab's block in agent.yaml, below the root $1. Agents up to 5654a0f
// have no version -o, and get the files that they read.
const configureScript = `cd "$1/etc"
if ! afloat-agent version -o json >/dev/null 2>&1; then
	printf '%s\n' "$3" >afloat/rotation.json
	[ ! -d default ] || printf 'RUN_FLAGS=%s\n' "$4" >default/afloat-agent
	exit
fi
rm -f afloat/rotation.json default/afloat-agent
touch afloat/agent.yaml
sed -i '/^# BEGIN afloat lab/,/^# END afloat lab/d' afloat/agent.yaml
printf '\n# BEGIN afloat lab\n%srotation: %s\n# END afloat lab\n' "$2" "$3" >>afloat/agent.yaml`

// configureAgent writes flags and the lab's load balancer to the agent's settings.
func (h *Host) configureAgent(ctx context.Context, flags []string) error {
	_, err := h.Run(ctx, "sh", "-ec", configureScript, "sh", "/.", settingsOf(flags), h.rotation(), strings.Join(flags, " "))
	return err
}

var agentFlag = lazy.Regexp(`--([^= ]+)(?:=(\S*)| ([^- ]\S*))?`)

// settingsOf converts flags to lines of agent.yaml. The last use of a flag counts.
func settingsOf(flags []string) string {
	lines := map[string]string{}
	for _, m := range agentFlag().FindAllStringSubmatch(strings.Join(flags, " "), -1) {
		if lines[m[1]] = fmt.Sprintf("%s: %q\n", m[1], cmp.Or(m[2], m[3], "true")); strings.HasSuffix(m[0], "=") {
			delete(lines, m[1]) // agent.yaml has no empty values
		}
	}
	return strings.Join(slices.Sorted(maps.Values(lines)), "")
}

// StopAgent ends the agent and keeps it from starting again, also at boot.
func (h *Host) StopAgent(ctx context.Context) error {
	if h.Full() {
		_, err := h.Run(ctx, "systemctl", "disable", "--now", agentUnit)
		return err
	}
	_, err := h.Script(ctx, "rm -f "+agentStart+"; killall afloat-agent 2>/dev/null || true")
	return err
}

// AgentLog is what the agent said since the disk was made.
func (h *Host) AgentLog(ctx context.Context) (string, error) {
	if h.Full() {
		return h.Run(ctx, "journalctl", "--no-pager", "--output=cat", "--unit="+agentUnit)
	}
	return h.Run(ctx, "cat", "/data/log/agent.log")
}
