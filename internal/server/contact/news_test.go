package contact

import (
	"testing"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// The last word of a host that goes down is kept: after a restart the server must
// still miss it.
func TestLastWordIsNews(t *testing.T) {
	if !differs(wire.Report{Boot: "b"}, wire.Report{Boot: "b", Going: wire.GoingReboot}) {
		t.Error("a host that says that it reboots tells nothing new")
	}
}
