package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/hook"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/servicelog"
	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

const (
	activeHooks = "active.d"
	roleLimit   = 10 * time.Second
	// cannotRun is the lowest status with which a shell reports a missing program or a signal.
	cannotRun = 126
	// httpError is the status of "curl --fail" for an answer such as 503, with which a standby says what it is.
	httpError = 22
)

// Role runs the hooks of active.d. It returns active if one succeeds, passive if all fail, and "" if
// there is none or they may not run. It may run beside Step. The hooks stay in the agent's sandbox,
// because a transient unit every few seconds would flood the system's log.
func (h *Executor) Role(ctx context.Context) (string, error) {
	dir := filepath.Join(h.config, activeHooks)
	names, err := hook.In(dir)
	if err != nil || len(names) == 0 || h.restriction() != "" {
		return "", err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, roleLimit, fmt.Errorf("timed out after %s", roleLimit))
	defer cancel()
	var doubt error // of the first hook that has failed with a message
	for _, name := range names {
		path := filepath.Join(dir, name)
		out, err := subprocess.Command{Args: []string{path}, Limit: 64 << 10, Mode: subprocess.Contained, Grace: time.Second}.Run(ctx)
		if err == nil {
			return fleet.RoleActive, nil
		}
		exit, ok := errors.AsType[*exec.ExitError](err)
		answered := ok && exit.Exited() && exit.ExitCode() < cannotRun
		// A test such as [ "$(runuser ...)" = f ] fails alike for "no" and for an error. Only the error prints a message.
		if complaint := strings.TrimSpace(out.Stderr); complaint != "" && (!answered || exit.ExitCode() != httpError) {
			doubt = cmp.Or(doubt, fmt.Errorf("hook %s: %w: %.200s", path, err, servicelog.Quote(ctx, path, humanize.FirstLine(complaint))))
		}
		if !answered {
			return "", cmp.Or(doubt, fmt.Errorf("hook %s: %w", path, err))
		}
	}
	if doubt != nil {
		return "", doubt
	}
	return fleet.RolePassive, nil
}
