package enrol

import (
	"bytes"
	"testing"

	"github.com/nats-io/nkeys"
)

func TestDerivedPairActsAsItsSource(t *testing.T) {
	source, err := nkeys.CreateAccount()
	pair, err := derived(source, err)
	if err != nil {
		t.Fatal(err)
	}
	got, _ := pair.PublicKey()
	if want, _ := source.PublicKey(); got != want || got == "" {
		t.Errorf("the public key is %q, want %q", got, want)
	}
	signature, _ := pair.Sign([]byte("claims"))
	if want, _ := source.Sign([]byte("claims")); !bytes.Equal(signature, want) || len(want) == 0 {
		t.Errorf("the signature is %x, want %x", signature, want)
	}
}
