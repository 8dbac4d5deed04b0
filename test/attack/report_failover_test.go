package attack

import (
	"path/filepath"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
)

func TestFailoverKeepsTheHistory(t *testing.T) {
	leads, follows := longCluster(t).leader()
	leads.Agent("db")
	leads.Bundle("fix", agenttest.Module{})
	leads.Policy("fix", "waves: [{size: 100%, soak: 0s}]\nunavailable: 100%")
	patchedOnce := func(w *World) func() bool {
		return func() bool {
			var r api.FleetReport
			return w.Get(api.PathReport, nil, &r) == nil && r.Total.Avoided.Reboots == 1 && r.Total.TimeToPatch[4].Patches == 1
		}
	}
	polltest.Until(leads.t, "the report to have the live patch", patchedOnce(leads))
	key := filepath.Join(t.TempDir(), "key")
	leads.Afloat("backup", "keygen", "-o", key)
	leads.once("wrote backup", "backup", "--to", key+".pub", "-o", key+".backup") // saves the history at once
	leads.Kill()
	follows.takesOver()
	polltest.Until(follows.t, "the next leader's report to have the live patch", patchedOnce(follows))
}
