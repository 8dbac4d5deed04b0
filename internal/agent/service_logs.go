package agent

import (
	"context"

	"github.com/afloat-project/afloat/internal/base/servicelog"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// withholdsLogs reports whether the administrator keeps the output of services from the server.
func (a *Agent) withholdsLogs() bool { return !a.o.Settings.ServiceLogs }

// guardLogs returns the context for everything that the agent runs.
func (a *Agent) guardLogs(ctx context.Context) context.Context {
	if a.withholdsLogs() {
		return servicelog.Withhold(ctx, a.o.Log)
	}
	return ctx
}

// withoutLogs returns a result without the logs of the failed unit and of the package manager, whose
// scripts print the status of services. The journal keeps them, also from before the setting changed.
func withoutLogs(result *wire.UpdateResult) *wire.UpdateResult {
	if result == nil {
		return nil
	}
	out := *result
	out.UnitLog, out.Output = withheld(out.UnitLog, unitLogWithheld), withheld(out.Output, "(withheld; see the package manager's log on the host)")
	return &out
}

const unitLogWithheld = "(withheld; see the unit's journal on the host)"

// withheld returns a note in place of a log that is not empty.
func withheld(log, note string) string {
	if log == "" {
		return ""
	}
	return note
}
