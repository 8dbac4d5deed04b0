package executor

import "testing"

func TestGenerate(t *testing.T) { emitJSON(attemptFile, filled[attempt]()) }
