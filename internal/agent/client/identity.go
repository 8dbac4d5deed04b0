package client

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Identity is what a host got when it joined. It is secret: Seed is the host's key.
type Identity struct {
	Host      fleet.HostID `json:"host"`
	Server    string       `json:"server"`            // https://host:port
	Servers   []string     `json:"servers,omitempty"` // all of a cluster, likewise
	Public    string       `json:"public,omitempty"`  // see wire.Servers
	NATS      []string     `json:"nats"`
	CA        string       `json:"ca"` // PEM
	ServerKey []byte       `json:"server_key"`
	Seed      string       `json:"seed"` // nkey seed; made here, never sent
	JWT       string       `json:"jwt"`
	Issued    time.Time    `json:"issued"`
	Expires   time.Time    `json:"expires"`
	// Enrollment lets the host return to a server that was restored from an older backup.
	Enrollment wire.Enrollment `json:"enrollment,omitzero"`
	// Name is the host's name on the server. Only Join sets it.
	Name string `json:"-"`

	// keys have succeeded CA and ServerKey, or are the same. They are nil unless New has loaded them.
	keys *serverKeys
}

const identityFile = "identity.json"

// ErrNotJoined says that the host has no identity yet.
var ErrNotJoined = errors.New("this host has not joined a server")

// ErrJoined says that the host has an identity of its own already.
var ErrJoined = errors.New("this host has already joined a server")

// LoadIdentity reads the identity from a state folder. It wraps ErrNotJoined if there is none.
func LoadIdentity(dir string) (Identity, error) {
	data, err := safefile.ReadFile(filepath.Join(dir, identityFile))
	if errors.Is(err, os.ErrNotExist) {
		return Identity{}, fmt.Errorf("read identity: %w", ErrNotJoined)
	}
	if err != nil {
		return Identity{}, fmt.Errorf("read identity: %w", err)
	}
	var id Identity
	if err := json.Unmarshal(data, &id); err != nil {
		return Identity{}, fmt.Errorf("read identity: %w", err)
	}
	if _, err := fleet.ParseHostID(string(id.Host)); err != nil {
		return Identity{}, fmt.Errorf("read identity: %w", err)
	}
	if len(id.ServerKey) != ed25519.PublicKeySize {
		return Identity{}, fmt.Errorf("read identity: invalid server key (%d bytes)", len(id.ServerKey))
	}
	return id, nil
}

// Store writes the identity so that it survives a power cut. It refuses to undo a join that has
// replaced the identity while the agent was running.
func (id Identity) Store(dir string) error {
	if stored, err := LoadIdentity(dir); err == nil && stored.Seed != id.Seed {
		return fmt.Errorf("the host has joined again as %s; restart the agent", stored.Host)
	}
	return id.replace(dir)
}

func (id Identity) replace(dir string) error {
	return safefile.ReplaceJSON(filepath.Join(dir, identityFile), id, "  ", 0o600)
}

// parseCA reads the server's CA certificate and its SHA-256 in hex.
func parseCA(text string) (*x509.Certificate, string, error) {
	block, _ := pem.Decode([]byte(text))
	if block == nil || block.Type != "CERTIFICATE" {
		return nil, "", errors.New("read CA: no PEM certificate")
	}
	ca, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, "", fmt.Errorf("read CA: %w", err)
	}
	return ca, wire.CertHash(ca), nil
}
