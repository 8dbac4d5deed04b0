package drain

import "testing"

func TestGenerate(t *testing.T) {
	j := filled[journal]()
	j.Phase = left
	ensure(j.write(fixtureDir))
}
