package takeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/standalone"
)

const (
	unitDir                  = "etc/systemd/system/"
	updateTimer, rebootTimer = "afloat-update.timer", "afloat-update-reboot.timer"
	timerUnit                = `# Written by "afloat-agent install --standalone" from the agent's settings.
[Unit]
Description=%s

[Timer]
%s

[Install]
WantedBy=timers.target
`
)

var fixedYear = lazy.Regexp(`Normalized form: (\S+ )?[0-9]{4}[0-9.,]*-`)

// CheckSchedule asks systemd whether each calendar event keeps occurring. A timer would ignore one that is invalid.
func (h Host) CheckSchedule(ctx context.Context, events []string) error {
	for _, event := range events {
		out, err := h.Run(ctx, "systemd-analyze", "calendar", event)
		if strings.Contains(out, ": never") {
			err = errors.New("it never occurs")
		} else if fixedYear().MatchString(out) {
			err = errors.New("it names a year, after which the host would get no updates")
		}
		if err != nil {
			return fmt.Errorf("invalid standalone.schedule %q: %w", event, err)
		}
	}
	return nil
}

// HasTimers reports whether the host is set up to update itself.
func (h Host) HasTimers() bool { return h.has(unitDir + updateTimer) }

// timerFile is one of afloat's timers. Its text is "" if the settings do not need it.
type timerFile struct{ name, text string }

func timersOf(s standalone.Settings) []timerFile {
	keys := fmt.Sprintf("OnCalendar=%s\nRandomizedDelaySec=%.0f\nPersistent=true", strings.Join(s.Schedule, "\nOnCalendar="), s.Delay.Seconds())
	reboot := timerFile{name: rebootTimer}
	if !s.Reboot.Never() && !s.Reboot.Always() {
		reboot.text = fmt.Sprintf(timerUnit, "Reboot window of afloat", "OnCalendar="+s.Reboot.Calendar()+"\nAccuracySec=1s")
	}
	return []timerFile{{updateTimer, fmt.Sprintf(timerUnit, "Scheduled package updates by afloat", keys)}, reboot}
}

func (h Host) timerText(name string) string {
	text, _ := safefile.Bytes(h.path(unitDir+name), input.MaxSettings) // an unreadable timer counts as absent
	return string(text)
}

// StartTimers writes and starts afloat's own timers. Their services must be installed.
func (h Host) StartTimers(ctx context.Context, s standalone.Settings) error {
	for _, t := range timersOf(s) {
		if err := h.setTimer(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// setTimer leaves an unchanged timer running, because a run may be waiting for its random delay.
// It starts the timer even after a failure, because the other updater may be off already.
func (h Host) setTimer(ctx context.Context, t timerFile) (err error) {
	if t.text == "" {
		return h.removeTimer(ctx, t.name)
	}
	if old := h.timerText(t.name); old != t.text {
		if old != "" {
			// A timer that knows its last run fires at once if the new schedule has had an event since.
			// systemd forgets that run when it unloads the timer.
			err = errors.Join(h.retire(ctx, t.name), h.Systemctl(ctx, "daemon-reload"))
		}
		err = errors.Join(err, safefile.Replace(h.path(unitDir+t.name), []byte(t.text), 0o644))
	}
	return cmp.Or(err, h.Systemctl(ctx, "enable", t.name), h.Systemctl(ctx, "daemon-reload"), h.Systemctl(ctx, "start", t.name))
}

// retire turns a timer off, and removes the time of its last run.
func (h Host) retire(ctx context.Context, name string) error {
	return errors.Join(h.Systemctl(ctx, "stop", name), h.Systemctl(ctx, "disable", name), os.RemoveAll(h.path("var/lib/systemd/timers/stamp-"+name)))
}

// RemoveTimers undoes StartTimers. An update that has begun may finish.
func (h Host) RemoveTimers(ctx context.Context) error {
	return errors.Join(h.removeTimer(ctx, rebootTimer), h.removeTimer(ctx, updateTimer))
}

func (h Host) removeTimer(ctx context.Context, name string) error {
	if info, err := os.Lstat(h.path(unitDir + name)); err != nil || !info.Mode().IsRegular() {
		return nil // absent, or masked by the administrator
	}
	return errors.Join(h.retire(ctx, name), os.Remove(h.path(unitDir+name)), h.Systemctl(ctx, "daemon-reload"))
}
