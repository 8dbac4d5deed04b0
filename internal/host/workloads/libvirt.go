package workloads

import (
	"cmp"
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/boot"
)

// libvirt runs virsh. The ID of a workload is the guest's name.
type libvirt struct {
	ask    boot.Runner
	socket string
	// logs is the directory of the guests' logs.
	logs string
}

// virsh names the socket, because libvirt might otherwise choose that of an idle daemon.
func (l libvirt) virsh(ctx context.Context, args ...string) (string, error) {
	return l.ask(ctx, "virsh", append([]string{"--quiet", "--connect", "qemu+unix:///system?socket=" + l.socket}, args...)...)
}

// guestPhases has the phases by virDomainState and its reason. In any other state, someone has paused, saved, migrated
// or shut down the guest, or it has panicked by itself.
var guestPhases = map[string]phase{
	"5 0": exited,  // shut off for an unknown reason, as after a restart of the daemon
	"5 3": crashed, // shut off, because its process has died
	"5 6": refused, // shut off, because it has failed to start
	"5 8": crashed, // shut off, because the daemon could not reconnect to it
}

const guestRunning, guestOff, reasonUnknown = "1", "5", "0"

// shutoffReasons has virDomainShutoffReason by the words of a guest's log.
var shutoffReasons = map[string]string{"shutdown": "1", "destroyed": "2", "crashed": "3", "migrated": "4", "saved": "5", "failed": "6", "daemon": "8"}

var lastShutoff = lazy.Regexp(`(?m)^[-\d]+ [\d:.+]+: shutting down, reason=(\w+)\n\z`)

// loggedReason returns why a guest was shut off. The daemon forgets that at a restart, which an update may cause several times.
func (l libvirt) loggedReason(name string) string {
	const lastLine = 200
	text, _ := safefile.Tail(filepath.Join(l.logs, name+".log"), 1, lastLine) // without a log, the reason stays unknown
	if match := lastShutoff().FindSubmatch(text); match != nil {
		return cmp.Or(shutoffReasons[string(match[1])], reasonUnknown)
	}
	return reasonUnknown
}

func (l libvirt) inspect(ctx context.Context, _ []origin) (map[string]workload, error) {
	text, err := l.virsh(ctx, "domstats", "--state")
	all := map[string]workload{}
	var name, state string
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if quoted, found := strings.CutPrefix(line, "Domain: '"); found {
			name = strings.TrimSuffix(quoted, "'")
		}
		switch key, value, _ := strings.Cut(line, "="); key {
		case "state.state":
			state = value
		case "state.reason":
			if state == guestOff && value == reasonUnknown {
				value = l.loggedReason(name)
			}
			all[name] = guest(name, state, value)
		}
	}
	return all, err
}

func guest(name, state, reason string) workload {
	w := workload{title: "guest " + name, phase: halted, origin: origin{ID: name}, startError: "see its log in /var/log/libvirt/qemu"}
	if p, known := guestPhases[state+" "+reason]; known {
		w.phase = p
	} else if state == guestRunning {
		w.phase = running
	}
	return w
}

func (l libvirt) list(ctx context.Context) (all []workload, err error) {
	guests, err := l.inspect(ctx, nil)
	if err != nil || len(guests) == 0 {
		return nil, err
	}
	autostart, err := l.virsh(ctx, "list", "--autostart", "--name")
	for _, name := range slices.Sorted(maps.Keys(guests)) {
		if w := guests[name]; w.phase == running && len(all) < maxWorkloads {
			w.AtBoot = slices.Contains(strings.Split(autostart, "\n"), name)
			all = append(all, w)
		}
	}
	return all, err
}

func (l libvirt) start(ctx context.Context, name string) error {
	_, err := l.virsh(ctx, "start", "--domain", name)
	return err
}
