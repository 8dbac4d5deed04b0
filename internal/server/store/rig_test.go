package store

import (
	"log/slog"
	"os"
	"testing"

	"go.uber.org/goleak"

	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/store/natstest"
)

func TestMain(m *testing.M) {
	natstest.Node()
	if dir := os.Getenv(victimEnv); dir != "" {
		victim(dir)
		return
	}
	goleak.VerifyTestMain(m)
}

// rig is a store on an embedded server.
type rig struct{ store *Store }

// embed starts the server of a state directory.
func embed(t *testing.T, dir string, root *os.Root) (*edge.Embedded, *enrol.Identity) {
	t.Helper()
	identity, err := enrol.Load(root)
	if err != nil {
		t.Fatal(err)
	}
	e, err := edge.Embed(edge.EmbedConfig{Stores: true, Dir: dir + "/jetstream", Listen: "127.0.0.1:0", Identity: identity,
		TLS: identity.CA().TLS([]string{"127.0.0.1"}), Log: slog.New(slog.NewTextHandler(t.Output(), nil))})
	if err != nil {
		t.Fatal(err)
	}
	return e, identity
}

func newRig(t *testing.T, dir string) *rig {
	t.Helper()
	root, err := os.OpenRoot(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { root.Close() })
	e, _ := embed(t, dir, root)
	t.Cleanup(e.Close)
	nc, err := e.Connect()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	s, err := Open(t.Context(), nc, Options{Replicas: 1, Bundles: root})
	if err != nil {
		t.Fatal(err)
	}
	return &rig{s}
}
