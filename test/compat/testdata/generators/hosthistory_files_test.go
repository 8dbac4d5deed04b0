package hosthistory

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/server/store"
)

type directory struct{ store.Files }

func (directory) SaveUpdateFile(_ context.Context, name store.UpdateFile, data []byte) error {
	emit(string(name), data)
	return nil
}

func (directory) LoadUpdateFile(context.Context, store.UpdateFile) ([]byte, error) {
	return nil, store.ErrNotFound
}

func (directory) ListUpdateFiles(context.Context, string) ([]store.UpdateFile, error) {
	return nil, nil
}
func (directory) Now() time.Time              { return fixtureTime }
func (directory) Shown(t time.Time) time.Time { return t }

// TestGenerate writes two segments. The index and the checkpoint cover the first.
func TestGenerate(t *testing.T) {
	s := New(Config{Files: directory{}, Clock: directory{}, Log: slog.Default()})
	ensure(s.Load(t.Context()))
	s.origins.put("r1", origin{Policy: "weekly", By: "alice", Selector: "team=web"}, revert{Seq: 9, By: "bob", Sources: []string{"sudo"}})
	s.origins.revision++
	var all []api.HistoryEntry
	for i := range uint64(2) {
		e := record{HistoryEntry: filled[api.HistoryEntry](), selector: "team=web", seq: 10 + i, fingerprint: 5}
		e.Host = fmt.Sprint("h", i)
		s.append(&e, 0, fixtureTime)
		s.open, all = nil, append(all, e.HistoryEntry)
		if ensure(s.Save(t.Context())); i == 0 {
			ensure(writeJSON(t.Context(), s, indexPrefix+s.files[0].name()[len(filePrefix):], s.summaries()))
			ensure(s.saveCheckpoint(t.Context()))
		}
	}
	emitJSON("entries.json", all)
}
