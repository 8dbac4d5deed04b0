package exchange

import "testing"

func TestGenerate(t *testing.T) { ensure((&Host{Run: fixtureDir}).keep(filled[journal]())) }
