package takeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/afloat-project/afloat/internal/base/durable"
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

// CheckSchedule asks systemd whether each calendar event will ever occur. A timer would ignore one that is invalid.
func (h Host) CheckSchedule(ctx context.Context, events []string) error {
	for _, event := range events {
		out, err := h.Run(ctx, "systemd-analyze", "calendar", event)
		if strings.Contains(out, ": never") {
			err = errors.New("it never occurs")
		}
		if err != nil {
			return fmt.Errorf("invalid standalone.schedule %q: %w", event, err)
		}
	}
	return nil
}

// HasTimers reports whether the host is set up to update itself.
func (h Host) HasTimers() bool { return h.has(unitDir + updateTimer) }

// StartTimers writes and starts afloat's own timers. Their services must be installed.
func (h Host) StartTimers(ctx context.Context, s standalone.Settings) error {
	keys := fmt.Sprintf("OnCalendar=%s\nRandomizedDelaySec=%.0f\nPersistent=true", strings.Join(s.Schedule, "\nOnCalendar="), s.Delay.Seconds())
	if err := h.startTimer(ctx, updateTimer, "Scheduled package updates by afloat", keys); err != nil {
		return err
	}
	if s.Reboot.Never() || s.Reboot.Always() {
		return h.removeTimer(ctx, rebootTimer)
	}
	return h.startTimer(ctx, rebootTimer, "Reboot window of afloat", "OnCalendar="+s.Reboot.Calendar()+"\nAccuracySec=1s")
}

func (h Host) startTimer(ctx context.Context, name, description, keys string) error {
	// A timer that knows its last run fires at once if the new schedule has had an event since.
	if err := h.removeTimer(ctx, name); err != nil {
		return err
	}
	if err := durable.Write(h.path(unitDir+name), fmt.Appendf(nil, timerUnit, description, keys), 0o644); err != nil {
		return err
	}
	return cmp.Or(h.Systemctl(ctx, "enable", name), h.Systemctl(ctx, "daemon-reload"), h.Systemctl(ctx, "start", name))
}

// RemoveTimers undoes StartTimers. An update that has begun may finish.
func (h Host) RemoveTimers(ctx context.Context) error {
	return errors.Join(h.removeTimer(ctx, rebootTimer), h.removeTimer(ctx, updateTimer))
}

func (h Host) removeTimer(ctx context.Context, name string) error {
	if info, err := os.Lstat(h.path(unitDir + name)); err != nil || !info.Mode().IsRegular() {
		return nil // absent, or masked by the administrator
	}
	return errors.Join(h.Systemctl(ctx, "stop", name), h.Systemctl(ctx, "disable", name), os.Remove(h.path(unitDir+name)),
		os.RemoveAll(h.path("var/lib/systemd/timers/stamp-"+name)), h.Systemctl(ctx, "daemon-reload"))
}
