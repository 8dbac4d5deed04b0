package guard

import "testing"

func TestGenerate(t *testing.T) { ensure((&Guard{State: fixtureDir}).store(filled[trial](), open)) }
