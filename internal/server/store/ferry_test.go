package store_test

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/store"
	"github.com/afloat-project/afloat/internal/server/store/natstest"
)

// TestFerry moves a store that has lost its first entries to a cluster, and back.
func TestFerry(t *testing.T) {
	clusters(t)
	alone, shared := store.Options{Replicas: 1}, store.Options{Replicas: 3, Shared: true}
	first, second := embedded(t), embedded(t)
	cluster, err := store.Cluster{URLs: natstest.StartNodes(t, 3).URLs()}.Dial("test", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	s := opened(t, first, alone)
	for n := range uint64(700) {
		if _, err := s.Events.Append(t.Context(), n, fmt.Appendf(nil, "entry %d", n+1)); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Events.Trim(t.Context(), 200); err != nil {
		t.Fatal(err)
	}
	if _, err := s.AddHost(t.Context(), enrol.Registration{Host: "h1", Name: "web1"}); err != nil {
		t.Fatal(err)
	}
	for _, way := range []struct {
		from, to *nats.Conn
		o        store.Options
	}{{first, cluster, shared}, {cluster, second, alone}} {
		if err := store.Ferry(t.Context(), way.from, way.to, way.o, func(string, uint64) {}); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(content(t, s), content(t, opened(t, way.to, way.o))); diff != "" {
			t.Error(diff)
		}
	}
	if err := store.Ferry(t.Context(), first, cluster, shared, nil); !errors.Is(err, store.ErrTaken) {
		t.Errorf("moved over another store: %v", err)
	}
}

// content is what a reader finds.
func content(t *testing.T, s *store.Store) (out []string) {
	t.Helper()
	err := s.Events.Replay(t.Context(), 200, func(seq uint64, data []byte) error { out = append(out, fmt.Sprint(seq, string(data))); return nil })
	if err != nil {
		t.Fatal(err)
	}
	hosts, err := s.Hosts(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return append(out, fmt.Sprint(hosts))
}

func opened(t *testing.T, nc *nats.Conn, o store.Options) *store.Store {
	t.Helper()
	root, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { root.Close() })
	o.Bundles = root
	s, err := store.Open(t.Context(), nc, o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}
