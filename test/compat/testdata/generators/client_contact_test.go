package client

import "testing"

func TestGenerate(t *testing.T) {
	ensure(filled[Connection]().store(fixtureDir))
	ensure(filled[Contact]().store(fixtureDir))
}
