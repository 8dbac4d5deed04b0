package agent_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// The daemon may accept a retirement while a local apply waits for the journal. Here the
// sync of the boot record comes between the bundle's verification and its storage.
func TestKeyRetiredBeforeTheBundleIsStored(t *testing.T) {
	h := unjoined(t)
	file := h.bundle(agenttest.Module{Name: "one"})
	o := h.options()
	o.Checks = nil
	history := h.rotate(bundle.KeyHistory{})
	history, err := history.Retire(h.pub.key)
	must(t, err)
	histories, err := json.Marshal([]bundle.KeyHistory{history})
	must(t, err)

	l := agent.NewLocal(o)
	l.Journal.Fsync = func(*os.File) error {
		return os.WriteFile(filepath.Join(h.folder.State, "key-histories"), histories, 0o600)
	}
	_, err = l.Apply(t.Context(), file, nil)
	if err == nil || !strings.Contains(err.Error(), "is retired") || h.loads() != 0 {
		t.Errorf("%d loads, error %v", h.loads(), err)
	}
}
