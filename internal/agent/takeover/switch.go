package takeover

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

const (
	// record exists from a takeover until it is handed back. Each line is a verb of systemctl and a timer
	// that it restores. It is outside the state directory, which the package's scripts may not know.
	record = "var/lib/afloat-takeover"
	// aptSwitch leaves apt's timer running, because that also cleans the package cache.
	aptSwitch     = "etc/apt/apt.conf.d/zz-afloat"
	aptSwitchText = `// afloat installs this host's updates. "afloat-agent hand-back" removes this file.
APT::Periodic::Unattended-Upgrade "0";
APT::Periodic::Download-Upgradeable-Packages "0";
Unattended-Upgrade::InstallOnShutdown "false";
`
)

// Booted reports whether systemd runs the host, as sd_booted(3) does.
func (h Host) Booted() bool { return h.has("run/systemd/system") }

// Systemctl changes units. While systemd is not running, as in an image, it only enables and disables them.
func (h Host) Systemctl(ctx context.Context, verb string, units ...string) error {
	args := append([]string{verb}, units...)
	if verb == "enable" || verb == "disable" {
		args = append(args, "--root="+h.Root)
	} else if !h.Booted() {
		return nil
	}
	_, err := h.Run(ctx, "systemctl", args...)
	return err
}

// timerState returns the verbs that would restore a timer, or nil if it is off.
func (h Host) timerState(ctx context.Context, timer string) (verbs []string) {
	// Both commands fail for the other states.
	if state, _ := h.Run(ctx, "systemctl", "is-enabled", timer, "--root="+h.Root); state == "enabled\n" {
		verbs = append(verbs, "enable")
	}
	if !h.Booted() {
		return verbs
	}
	if state, _ := h.Run(ctx, "systemctl", "is-active", timer); state == "active\n" {
		verbs = append(verbs, "start")
	}
	return verbs
}

// TakenOver reports whether afloat has replaced the host's updater.
func (h Host) TakenOver() bool { return h.has(record) }

func (h Host) recorded() ([]string, error) {
	text, err := safefile.Bytes(h.path(record), input.MaxSettings)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' }), err
}

// TurnOff keeps the other updater from starting again. A run that has begun may finish. It is safe to repeat.
func (h Host) TurnOff(ctx context.Context, p *Plan) error {
	if err := h.disable(ctx, p.timers...); err != nil || !h.has(filepath.Dir(aptSwitch)) {
		return err
	}
	// Also without unattended-upgrades, which other packages recommend, and which turns itself on.
	if err := safefile.Replace(h.path(aptSwitch), []byte(aptSwitchText), 0o644); err != nil || p.Updater != unattendedUpgrades {
		return err
	}
	interval, err := h.aptInterval(ctx)
	if err != nil || interval == "0" {
		return err
	}
	return h.disable(ctx, aptTimer) // apt reads another file later, such as /etc/apt/apt.conf
}

// disable records how to restore some timers, and then turns them off.
func (h Host) disable(ctx context.Context, timers ...string) error {
	lines, err := h.recorded()
	if err != nil {
		return err
	}
	var on []string
	for _, timer := range timers {
		verbs := h.timerState(ctx, timer)
		if verbs != nil {
			on = append(on, timer)
		}
		if verbs != nil && !h.Booted() { // it would have run from the next boot
			verbs = append(verbs, "start")
		}
		for _, verb := range verbs {
			if line := verb + " " + timer; !slices.Contains(lines, line) {
				lines = append(lines, line)
			}
		}
	}
	if err := safefile.Replace(h.path(record), []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil || len(on) == 0 {
		return err
	}
	return errors.Join(h.Systemctl(ctx, "stop", on...), h.Systemctl(ctx, "disable", on...))
}

// Restore undoes TurnOff. After a failure it keeps its record, so that it can be repeated.
func (h Host) Restore(ctx context.Context) error {
	lines, err := h.recorded()
	err = errors.Join(err, os.RemoveAll(h.path(aptSwitch)))
	for i, line := range lines {
		verb, timer, _ := strings.Cut(line, " ")
		if !slices.Contains([]string{"enable", "start"}, verb) || !strings.HasSuffix(timer, ".timer") {
			err = errors.Join(err, fmt.Errorf("%s: line %d: expected enable or start, and a timer", h.path(record), i+1))
			continue
		}
		// The administrator may have removed or masked the timer since.
		if state, _ := h.Run(ctx, "systemctl", "is-enabled", timer, "--root="+h.Root); state != "" && state != "not-found\n" && !strings.HasPrefix(state, "masked") {
			err = errors.Join(err, h.Systemctl(ctx, verb, timer))
		}
	}
	if err != nil {
		return err
	}
	return os.RemoveAll(h.path(record))
}
