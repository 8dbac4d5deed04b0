package reports

import (
	"context"
	"testing"

	"github.com/afloat-project/afloat/internal/server/store"
)

type output struct{ store.Files }

func (output) SaveUpdateFile(_ context.Context, name store.UpdateFile, data []byte) error {
	emit(string(name), data)
	return nil
}

// TestGenerate writes a segment of the exposure history in which every field is set.
func TestGenerate(t *testing.T) {
	changes := filled[[]change]()
	ensure((&Journal{Files: output{}}).write(t.Context(), "segment", changes))
	emitJSON("contents.json", changes)
}
