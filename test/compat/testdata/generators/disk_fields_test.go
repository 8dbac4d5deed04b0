package disk

import (
	"testing"

	"github.com/afloat-project/afloat/internal/agent/converge"
)

// TestGenerate writes a journal whose checkpoint has every field, and a record that has every field.
func TestGenerate(*testing.T) {
	state := filled[converge.Journal]()
	line, _, err := encodeEntry(0, entry{Checkpoint2: &state})
	ensure(err)
	emit(journalFile, line)
	emitJSON("contents.json", state)
	emitJSON("record.json", filled[converge.Record]())
}
