package agent

import "testing"

func TestGenerate(*testing.T) { emitJSON(historyFile, filled[History]()) }
