package servercmd

import (
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
)

func TestDoctorGivesUpOnASilentServer(t *testing.T) {
	dir := t.TempDir()
	listener, err := net.Listen("unix", filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	f := examined(t.Context(), api.NewSocketClient(listener.Addr().String()), dir, time.Millisecond)
	if f.Down.Error == "" || f.Here.Disk == nil {
		t.Errorf("got %+v, want an error and the state of the disk", f)
	}
}
