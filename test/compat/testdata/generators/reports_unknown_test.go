package reports

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/store"
)

type directory struct{ Files }

func (directory) SaveUpdateFile(_ context.Context, name store.UpdateFile, data []byte) error {
	emit(string(name), data)
	return nil
}

func TestGenerate(t *testing.T) {
	r := history.NewRecorder(fixtureTime)
	for _, id := range []fleet.HostID{"a", "b", "c"} {
		r.Join(id, fleet.Labels{"name": "web-" + string(id)})
	}
	r.Advance(fixtureTime.Add(time.Hour))
	r.SetUnknown("a", true)
	r.SetUnknown("b", true)
	r.Advance(fixtureTime.Add(3 * time.Hour))
	r.SetUnknown("a", false)
	r.Advance(fixtureTime.Add(27 * time.Hour))
	s := &Service{files: directory{}, log: slog.Default(), observer: &history.Observer{Recorder: r}}
	ensure(s.save(t.Context()))
}
