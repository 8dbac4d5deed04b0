package unit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ReviveSockets starts the sockets that systemd has closed because their service started too often, and resets that
// service's start limit. The names are those of sockets or of their services.
func (s *Systemd) ReviveSockets(ctx context.Context, names []string) error {
	listed, err := s.Ask(ctx, "systemctl", "list-units", "--plain", "--no-legend", "--full", "--type=socket", "--state=failed")
	if err != nil {
		return fmt.Errorf("list failed sockets: %w", err)
	}
	failed := slices.DeleteFunc(strings.Fields(listed), func(word string) bool { return !strings.HasSuffix(word, ".socket") })
	if len(failed) == 0 {
		return nil
	}
	text, err := s.Ask(ctx, "systemctl", append([]string{"show", "--property=Id,Result,Triggers", "--"}, failed...)...)
	if err != nil {
		return fmt.Errorf("query failed sockets: %w", err)
	}
	for part := range strings.SplitSeq(text, "\n\n") {
		u := parse(part)
		named := slices.Contains(names, u["Id"]) || slices.Contains(names, u["Triggers"])
		if named && strings.HasSuffix(u["Result"], "-limit-hit") {
			err = errors.Join(err, s.reviveSocket(ctx, u["Id"], servicesIn(u, "Triggers")))
		}
	}
	return err
}

// openSockets starts those of some units that are closed sockets, and returns the units that are no sockets.
// A restart would close a socket for good while its service runs.
func (s *Systemd) openSockets(ctx context.Context, names []string) (others []string) {
	for _, name := range names {
		if !strings.HasSuffix(name, ".socket") {
			others = append(others, name)
			continue
		}
		text, err := s.Ask(ctx, "systemctl", "show", "--property=ActiveState,Triggers", "--", name)
		if u := parse(text); err == nil && u["ActiveState"] != "active" {
			_ = s.reviveSocket(ctx, name, servicesIn(u, "Triggers")) // the health checks report a socket that stays closed
		}
	}
	return others
}

func (s *Systemd) reviveSocket(ctx context.Context, socket string, services []string) error {
	_, _ = s.Ask(ctx, "systemctl", append([]string{"reset-failed", "--", socket}, services...)...) // fails for a unit that is not loaded
	// systemd refuses to start a socket whose service runs.
	var running []string
	for _, name := range services {
		if u, _ := s.show(ctx, name); u["ActiveState"] == "active" {
			running = append(running, name)
		}
	}
	if len(running) > 0 {
		ctx = context.WithoutCancel(ctx) // a service that was stopped must be started again
		if _, err := s.Ask(ctx, "systemctl", append([]string{"stop", "--"}, running...)...); err != nil {
			return err
		}
	}
	_, err := s.Ask(ctx, "systemctl", "start", "--", socket)
	if len(running) > 0 {
		_, failed := s.Ask(ctx, "systemctl", append([]string{"start", "--no-block", "--"}, running...)...)
		err = errors.Join(err, failed)
	}
	return err
}
