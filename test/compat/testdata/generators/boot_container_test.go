package boot

import "testing"

func TestGenerate(t *testing.T) {
	ensure(filled[ContainerBoot]().Remember(fixtureDir))
}
