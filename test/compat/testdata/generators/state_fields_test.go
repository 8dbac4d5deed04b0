package state

import "testing"

// TestGenerate writes a log record and a snapshot in which every optional field is set.
func TestGenerate(*testing.T) {
	emitJSON("record.json", filled[Record]())
	emitJSON("snapshot.json", filled[snapshot]())
}
