package lab

import "testing"

func TestAChosenPortStaysReserved(t *testing.T) {
	ports, err := freePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	if reserve(ports[0]) {
		t.Errorf("another lab could choose port %d before this one binds it", ports[0])
	}
}
