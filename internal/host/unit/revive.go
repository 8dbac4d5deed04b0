package unit

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/model/restart"
)

const journald = "systemd-journald.service"

// Revive restarts services, also those that have reached their start limit and closed their sockets, and does not wait for that.
func (s *Systemd) Revive(ctx context.Context, names []string) error {
	if i := slices.Index(names, restart.Manager); i >= 0 {
		names = slices.Delete(slices.Clone(names), i, i+1)
		if err := s.Restart(ctx, restart.Manager); err != nil || len(names) == 0 {
			return err
		}
	}
	if i := slices.Index(names, journald); i >= 0 && len(names) > 1 { // systemd's messages about the others would be lost meanwhile
		if _, err := s.Ask(ctx, "systemctl", "restart", journald); err == nil {
			names = slices.Delete(slices.Clone(names), i, i+1)
		}
	}
	if names = s.openSockets(ctx, names); len(names) == 0 {
		return nil
	}
	_ = s.ReviveSockets(ctx, names)                                                     // the comparison reports a socket that stays closed
	_, _ = s.Ask(ctx, "systemctl", append([]string{"reset-failed", "--"}, names...)...) // fails for a unit that is not loaded
	_, err := s.Ask(ctx, "systemctl", append([]string{"restart", "--no-block", "--"}, names...)...)
	if Refuses(err) {
		return nil // the others are restarted, and the host goes on reporting that one as stale
	}
	return err
}

// reexecute has systemd load its new code, and waits until it answers again. The request itself gets no reply.
func (s *Systemd) reexecute(ctx context.Context) error {
	if _, err := s.Ask(ctx, "systemctl", "daemon-reexec"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var err error
	for range wait.Poll(ctx, 50*time.Millisecond) {
		if _, err = s.Ask(ctx, "systemctl", "show", "--property=Version"); err == nil {
			break
		}
	}
	return err
}

// Refuses reports whether a restart failed because the unit does not allow one, or no longer exists.
func Refuses(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "by dependency only") || strings.Contains(err.Error(), " not found") ||
		strings.Contains(err.Error(), " is masked"))
}

// Up is Back after Revive. A service that is started on demand may have exited cleanly since.
func (s *Systemd) Up(ctx context.Context, name string) error {
	err := s.Back(ctx, name, "")
	if errors.Is(err, ErrGone) {
		if u, _ := s.show(ctx, name); u["ActiveState"] == "inactive" && u["Result"] == "success" {
			return nil
		}
	}
	return err
}
