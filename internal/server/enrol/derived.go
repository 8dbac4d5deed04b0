package enrol

import (
	"crypto/ed25519"

	"github.com/nats-io/nkeys"
)

// derivedPair is a key pair that keeps the keys of its seed. nkeys derives them at each use,
// which costs three times as much as the signature of a JWT. Wipe does not clear them.
type derivedPair struct {
	nkeys.KeyPair
	public  string
	private ed25519.PrivateKey
}

// derived takes the results of a function of nkeys that returns a signing pair.
func derived(pair nkeys.KeyPair, err error) (nkeys.KeyPair, error) {
	if err != nil {
		return nil, err
	}
	seed, err := pair.Seed()
	if err != nil {
		return nil, err
	}
	kind, raw, err := nkeys.DecodeSeed(seed)
	if err != nil || kind == nkeys.PrefixByteCurve || len(raw) != ed25519.SeedSize {
		return pair, nil // its methods report what is wrong with it
	}
	private := ed25519.NewKeyFromSeed(raw)
	public, err := nkeys.Encode(kind, private[ed25519.SeedSize:])
	return derivedPair{pair, string(public), private}, err
}

// PublicKey implements nkeys.KeyPair.
func (p derivedPair) PublicKey() (string, error) { return p.public, nil }

// Sign implements nkeys.KeyPair.
func (p derivedPair) Sign(input []byte) ([]byte, error) { return ed25519.Sign(p.private, input), nil }
