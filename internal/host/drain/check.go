package drain

import (
	"context"
	"fmt"

	"github.com/afloat-project/afloat/internal/base/hook"
)

// Check tests that a drain could start, and reports whether one is configured. It changes nothing,
// and may run beside the other methods.
func (r *Rotation) Check(ctx context.Context) (configured bool, err error) {
	c, _, err := r.load()
	if err == nil {
		err = r.CheckProvider()
	}
	if err == nil {
		_, err = lookAt(ctx, c.Servers)
	}
	for i := 0; err == nil && i < len(c.Servers); i++ {
		err = c.Servers[i].checkLevel(ctx)
	}
	if err == nil && c.HealthURL != nil {
		err = r.checkURL(ctx, c.HealthURL)
	}
	return len(c.Servers) > 0 || c.HealthURL != nil || len(c.Units) > 0 || c.Provider != "", err
}

// CheckProvider returns why the agent would not run the configured provider, or nil.
func (r *Rotation) CheckProvider() error {
	c, _ := r.Config() // invalid settings fail the drain before it changes anything
	if c.Provider == "" {
		return nil
	}
	return hook.Check(c.Provider)
}

// checkLevel returns an error if the socket answers queries but would refuse to change a server.
func (s Server) checkLevel(ctx context.Context) error {
	level, err := s.ask(ctx, "show cli level")
	if level == "user" || level == "operator" {
		return fmt.Errorf("HAProxy's socket %s has level %s; draining needs level admin", s.Socket, level)
	}
	return err
}
