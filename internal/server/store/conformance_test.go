package store_test

import (
	"log/slog"
	"os"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/store"
	"github.com/afloat-project/afloat/internal/server/store/storetest"
)

func TestEmbeddedConforms(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	storetest.Run(t, func(t *testing.T) *store.Store { return opened(t, embedded(t), store.Options{Replicas: 1}) })
}

// embedded is the storage connection of a new embedded server.
func embedded(t *testing.T) *nats.Conn {
	t.Helper()
	root, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { root.Close() })
	identity, err := enrol.Load(root)
	if err != nil {
		t.Fatal(err)
	}
	e, err := edge.Embed(edge.EmbedConfig{Stores: true, Dir: t.TempDir(), Listen: "127.0.0.1:0", Identity: identity,
		TLS: identity.CA().TLS(nil), Log: slog.New(slog.NewTextHandler(t.Output(), nil))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	nc, err := e.Connect()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}
