package replace

import "testing"

func TestGenerate(t *testing.T) { emitJSON("job.json", filled[*job]()) }
