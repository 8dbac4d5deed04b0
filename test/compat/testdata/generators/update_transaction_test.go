package update

import "testing"

func TestGenerate(*testing.T) { checked(newStore(fixtureDir).put(filled[stored](), nil)) }
