package enrol

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// KeysFile has the generations of a server whose keys were rotated. The store has the same bytes, for
// the other servers of a cluster. They are encrypted with a key from identity.json, so that access to
// an external store neither reveals nor replaces them.
const KeysFile = "rotated-keys"

// keysFormat begins the file. AES-GCM of the generations in JSON follows.
const keysFormat = "afloat-keys/1\n"

type storedGeneration struct {
	CACert     []byte    `json:"ca_cert_der"`
	OrderKey   []byte    `json:"order_key"`
	Succession []byte    `json:"succession_der,omitempty"`
	Created    time.Time `json:"created,omitzero"`
	Retired    time.Time `json:"retired,omitzero"`
	LastEpoch  uint64    `json:"last_epoch,omitempty"`
	// Secrets is nil for a retired generation, and for the first, whose secrets are in identity.json.
	Secrets *storedSecrets `json:"secrets,omitempty"`
}

type storedSecrets struct {
	CAKey   []byte `json:"ca_key_pkcs8"`
	Orders  []byte `json:"orders_seed"`
	Signing string `json:"signing_seed"`
	PeerKey []byte `json:"peer_key"`
}

// loadKeys reads the rotated keys in dir, if there are any.
func (id *Identity) loadKeys(dir *os.Root) (err error) {
	if id.saved, err = dir.ReadFile(KeysFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	stored, err := id.unseal(id.saved)
	if err != nil {
		return err
	}
	k, err := id.openKeyring(stored)
	id.keys.Store(k)
	return err
}

func (id *Identity) keysCipher() (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, id.nonceKey, nil, keysFormat, 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func (id *Identity) seal(all []storedGeneration) ([]byte, error) {
	plain, err := json.Marshal(all)
	if err != nil {
		return nil, err
	}
	aead, err := id.keysCipher()
	if err != nil {
		return nil, err
	}
	return aead.Seal([]byte(keysFormat), nil, plain, nil), nil
}

// unseal reads what seal wrote. No data stands for keys that were never rotated.
func (id *Identity) unseal(data []byte) (all []storedGeneration, err error) {
	if len(data) == 0 {
		return []storedGeneration{{CACert: id.ca.cert.Raw, OrderKey: id.orders.Public().(ed25519.PublicKey)}}, nil
	}
	sealed, ok := bytes.CutPrefix(data, []byte(keysFormat))
	if !ok {
		return nil, errors.New("the rotated keys are damaged, or were written by a newer version of afloat")
	}
	aead, err := id.keysCipher()
	if err != nil {
		return nil, err
	}
	plain, err := aead.Open(nil, nil, sealed, nil)
	if err != nil {
		return nil, errors.New("the rotated keys are damaged, or belong to a server with another identity.json")
	}
	err = json.Unmarshal(plain, &all)
	return all, err
}

func (id *Identity) openKeyring(stored []storedGeneration) (*Keyring, error) {
	if len(stored) == 0 || !stored[len(stored)-1].Retired.IsZero() {
		return nil, errors.New("no generation of the keys is active")
	}
	k := &Keyring{stored: stored}
	for i, s := range stored {
		cert, err := x509.ParseCertificate(s.CACert)
		if err != nil {
			return nil, fmt.Errorf("generation %d: %w", i+1, err)
		}
		g := &Generation{Number: i + 1, Cert: cert, CAHash: wire.CertHash(cert), OrderKey: s.OrderKey,
			Created: s.Created, Retired: s.Retired, LastEpoch: s.LastEpoch, succession: s.Succession}
		switch {
		case !g.Active():
		case i == 0:
			g.secrets = secrets{ca: id.ca, orders: id.orders, signing: id.signing, peerKey: id.nonceKey}
		default:
			if g.secrets, err = s.Secrets.open(s.CACert); err != nil {
				return nil, fmt.Errorf("generation %d: %w", i+1, err)
			}
		}
		k.All = append(k.All, g)
	}
	return k, nil
}

func (s *storedSecrets) open(caCert []byte) (secrets, error) {
	if s == nil || len(s.Orders) != ed25519.SeedSize {
		return secrets{}, errors.New("the private keys are missing")
	}
	ca, caErr := openCA(s.CAKey, caCert)
	signing, signingErr := derived(nkeys.FromSeed([]byte(s.Signing)))
	return secrets{ca: ca, orders: ed25519.NewKeyFromSeed(s.Orders), signing: signing, peerKey: s.PeerKey}, errors.Join(caErr, signingErr)
}
