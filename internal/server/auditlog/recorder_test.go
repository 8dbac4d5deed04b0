package auditlog

import (
	"log/slog"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/statedir"
	"github.com/afloat-project/afloat/internal/server/store"
)

// TestStartReadsLittle: whatever was recorded since the last decision, a start
// need not look for it.
func TestStartReadsLittle(t *testing.T) {
	dir, err := statedir.Load(t.TempDir())
	check(t, err)
	defer dir.Close()
	check(t, dir.WithStore(slog.New(slog.DiscardHandler), func(nc *nats.Conn) error {
		s, err := store.Open(t.Context(), nc, store.Options{Replicas: 1})
		if err == nil {
			startReadsLittle(t, s.Audit)
		}
		return err
	}))
}

func startReadsLittle(t *testing.T, trail *store.Log) {
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	before, err := Open(t.Context(), trail, log)
	check(t, err)
	last := place{event: 7, entry: 2}
	check(t, before.Record(t.Context(), audit.Entry{Who: audit.ServerActor(), What: "test", Outcome: audit.Done, Key: last.key()}))
	for range 2*maxKeys + 100 {
		check(t, before.Record(t.Context(), audit.Entry{Who: audit.ServerActor(), What: "test", Outcome: audit.Done}))
	}
	r := &Recorder{trail: trail, log: log, head: audit.Head{Seq: before.Head().Seq - maxKeys}}
	check(t, r.catchUp(t.Context()))
	if !r.told.placed || r.told.decided != last {
		t.Errorf("the last part says that %+v was decided, want %+v", r.told.decided, last)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
