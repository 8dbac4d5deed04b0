package fleetcmd

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

func TestStatusGivesUpOnAFrozenServer(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	frozen, err := new(net.ListenConfig).Listen(t.Context(), "unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = frozen.Close() }()
	if _, err := overviewWithin(t.Context(), cmdutil.Dial(socket), 50*time.Millisecond); err == nil || !strings.Contains(err.Error(), "did not answer") {
		t.Errorf("got %v", err)
	}
}
