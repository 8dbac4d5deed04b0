package server

import "testing"

func TestGenerate(t *testing.T) {
	emitJSON(restoreHistoryName, filled[restoreHistory]())
}
