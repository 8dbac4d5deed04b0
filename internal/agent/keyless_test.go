package agent_test

import (
	"os"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// TestKeylessHost offers a bundle and a publisher's list to a host without keys. Only its administrator can make it trust them.
func TestKeylessHost(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	pinned := h.folder.Publishers()
	must(t, os.Rename(pinned, pinned+".later"))
	h.list(bundle.Withdrawals{Counter: 1})
	h.start()
	h.allow("r1")
	h.server.order(h.desired(1, h.server.publish(h.bundle(agenttest.Module{Name: "one"}))))
	r := h.wait(wire.PhaseRefused, 1, "")
	if _, err := os.Stat(pinned); err == nil || h.loads() != 0 || len(r.PublisherKeys.Trusted) > 0 || !strings.Contains(r.Reason, bundle.ErrUnknownPublisher.Error()) {
		t.Fatalf("%d loads, publishers.d: %v, report: %+v", h.loads(), err, r)
	}

	must(t, os.Rename(pinned+".later", pinned))
	h.taken(1)
	h.wait(wire.PhaseApplied, 1, "")
}
