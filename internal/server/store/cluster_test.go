package store_test

import (
	"log/slog"
	"os"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/server/store"
	"github.com/afloat-project/afloat/internal/server/store/natstest"
	"github.com/afloat-project/afloat/internal/server/store/storetest"
)

// TestClusterConforms has three nodes keep the same promises as the embedded server.
func TestClusterConforms(t *testing.T) {
	clusters(t)
	nodes := natstest.StartNodes(t, 3)
	storetest.Run(t, func(t *testing.T) *store.Store {
		s := shared(t, nodes.URLs(), true)
		return s
	})
}

// clusters leaves out what runs one, unless make cluster asks for it: three more servers
// beside all other tests are too much for a small machine.
func clusters(t *testing.T) {
	t.Helper()
	if os.Getenv("AFLOAT_RUNS") == "" {
		t.Skip("make cluster runs it")
	}
}

// shared opens the store on a cluster, empty if it is to be fresh.
func shared(t *testing.T, urls []string, fresh bool) *store.Store {
	t.Helper()
	root, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { root.Close() })
	nc, err := store.Cluster{URLs: urls}.Dial("test", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	if fresh {
		js, err := jetstream.New(nc)
		if err != nil {
			t.Fatal(err)
		}
		for name := range js.StreamNames(t.Context()).Name() {
			if err := js.DeleteStream(t.Context(), name); err != nil {
				t.Fatal(err)
			}
		}
	}
	s, err := store.Open(t.Context(), nc, store.Options{Shared: true, Replicas: 3, Bundles: root})
	if err != nil {
		t.Fatal(err)
	}
	return s
}
