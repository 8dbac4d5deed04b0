package executor

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// The directory sys in the agent's configuration stands in for /proc/sys.
func init() {
	handlers = append(handlers, handler{wire.ActionSysctl, (*Executor).hasSys, (*Executor).findParameter, (*Executor).setParameter, (*Executor).checkParameter})
}

func (h *Executor) parameter(payload string) (path, value string) {
	name, value, _ := strings.Cut(payload, "=")
	return filepath.Join(h.config, "sys", name), value + "\n"
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func (h *Executor) hasSys(context.Context) bool { return exists(filepath.Join(h.config, "sys")) }

func (h *Executor) findParameter(_ context.Context, a converge.Action, _ bool) (string, error) {
	if path, _ := h.parameter(a.Object); !exists(path) {
		return "", fmt.Errorf("this kernel has no parameter %s", filepath.Base(path))
	}
	return "", nil
}

// setParameter waits while the parameter is locked, which lets a test observe the phase.
func (h *Executor) setParameter(ctx context.Context, a converge.Action) error {
	path, value := h.parameter(a.Object)
	for exists(path + ".lock") {
		if err := wait.Sleep(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
	if err := h.announce(ctx, a); err != nil || exists(path+".ignored") {
		return err
	}
	return os.WriteFile(path, []byte(value), 0o600)
}

func (h *Executor) checkParameter(_ context.Context, last converge.OrderedAction) (final bool, err error) {
	path, want := h.parameter(last.Object)
	got, err := os.ReadFile(path)
	if err == nil && string(got) != want {
		return true, fmt.Errorf("the value is still %s", strings.TrimSpace(string(got)))
	}
	return false, err
}
