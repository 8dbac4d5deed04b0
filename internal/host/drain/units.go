package drain

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/subprocess"
)

// booted says whether systemd is the init that runs, see sd_booted(3).
func booted() bool {
	_, err := os.Stat("/run/systemd/system")
	return err == nil
}

const systemctlLimit = 10 * time.Second

func systemctl(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, systemctlLimit, fmt.Errorf("timed out after %s", humanize.Duration(systemctlLimit)))
	defer cancel()
	out, err := subprocess.Command{Args: append([]string{"systemctl"}, args...), Combined: true, Grace: time.Second}.Run(ctx)
	text := strings.TrimSpace(out.Stdout)
	if _, ended := errors.AsType[*exec.ExitError](err); ended && text != "" {
		err = fmt.Errorf("%.200q", text)
	}
	if err != nil {
		return text, fmt.Errorf("systemctl %s: %w", strings.Join(args, " "), err)
	}
	return text, nil
}

// active is systemd's word for what a unit is: active, inactive, deactivating ... A job does
// its work and is inactive then.
func active(ctx context.Context, unit string) (state string, job bool, err error) {
	text, err := systemctl(ctx, "show", "--property=ActiveState,Type,RemainAfterExit", "--", unit)
	is := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		is[name] = value
	}
	return is["ActiveState"], is["Type"] == "oneshot" && is["RemainAfterExit"] != "yes", err
}

// stopUnits stops the units that run, and waits for their end.
func (r *Rotation) stopUnits(ctx context.Context, c Config, j *journal) error {
	var reasons []string
	for _, unit := range c.Units {
		state, job, err := active(ctx, unit)
		if err != nil {
			return err
		}
		switch {
		case state == "inactive", state == "failed":
			continue
		case job:
			reasons = append(reasons, fmt.Sprintf("waiting for unit %s to finish its job (draining for %s)", unit, humanize.Duration(j.soFar())))
			continue
		case state == "deactivating":
		default:
			if !slices.Contains(j.Units, unit) {
				j.Units = append(j.Units, unit)
				if err := r.save(j); err != nil {
					return err
				}
			}
			if _, err := systemctl(ctx, "stop", "--no-block", "--", unit); err != nil {
				return err
			}
		}
		reasons = append(reasons, fmt.Sprintf("waiting for unit %s to stop (draining for %s)", unit, humanize.Duration(j.soFar())))
	}
	return blocked(reasons)
}

// startUnits starts what stopUnits has stopped, and waits until it runs. For a unit that the
// owner has taken out of the configuration since it does not wait.
func (r *Rotation) startUnits(ctx context.Context, c Config, j *journal) error {
	var reasons []string
	for _, unit := range j.Units {
		state, job, err := active(ctx, unit)
		if err != nil {
			return err
		}
		if state == "active" || job || !slices.Contains(c.Units, unit) && !r.tried[unit].IsZero() {
			continue
		}
		reasons = append(reasons, fmt.Sprintf("unit %s is %s; check with \"systemctl status %s\"", unit, state, unit))
		if state != "inactive" && state != "failed" || time.Since(r.tried[unit]) < r.again {
			continue
		}
		r.tried[unit] = time.Now()
		if _, err := systemctl(ctx, "start", "--no-block", "--", unit); err != nil {
			return err
		}
	}
	return blocked(reasons)
}
