package servercmd

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/subprocess"
)

// restart replaces the process with a new server, under the same process ID, because the old one cannot be closed.
// The embedded NATS server deadlocks when a purge meets a full disk. It returns only if there is no new server.
func restart(ctx context.Context, log *slog.Logger, cause error) error {
	if ctx.Err() != nil || slices.ContainsFunc(os.Args, namesPipe) {
		return cause
	}
	log.Warn("the store does not close; restarting the server", "cause", cause)
	return fmt.Errorf("%w; cannot restart: %w", cause, subprocess.Restart())
}

// namesPipe reports whether an argument names a pipe, whose settings a new server could not read again.
func namesPipe(arg string) bool {
	if flag, value, ok := strings.Cut(arg, "="); ok && strings.HasPrefix(flag, "-") {
		arg = value
	}
	info, err := os.Stat(arg)
	return err == nil && info.Mode()&os.ModeNamedPipe != 0
}
