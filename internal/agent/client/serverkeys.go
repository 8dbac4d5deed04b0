package client

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// serverKeysFile has the last succession that the host has followed. The identity keeps the keys
// from the join, so an agent that is downgraded to one without successions works until they are retired.
const serverKeysFile = "server-keys.json"

type storedServerKeys struct {
	// Host and Joined, the hash of the identity's CA, tell a file from before another join, which is ignored.
	Host       fleet.HostID `json:"host"`
	Joined     string       `json:"joined_ca"`
	Succession []byte       `json:"succession_der"`
}

// serverKeys are the only CA and order key that a host accepts. They only ever move to a successor.
type serverKeys struct {
	path   string // "" to store nothing
	host   fleet.HostID
	joined string
	// damaged is why no server is trusted, or nil.
	damaged error
	// unusable takes the place of the order key then. Nobody has its private key.
	unusable ed25519.PublicKey

	mu       sync.Mutex // guards the rest
	current  wire.ServerKeys
	unsaved  bool
	unlogged bool
}

// joinedKeys returns the keys that a host got when it joined.
func joinedKeys(id Identity) (*serverKeys, error) {
	ca, hash, err := parseCA(id.CA)
	if err != nil {
		return nil, err
	}
	return &serverKeys{host: id.Host, joined: hash, current: wire.ServerKeys{CA: ca, Orders: id.ServerKey}}, nil
}

// loadServerKeys returns the keys that the host of a state directory trusts now. With a damaged file it
// trusts none, because the keys from the join may have been retired after a theft. The agent still
// runs then, so that it finishes an update and returns the host to rotation.
func loadServerKeys(dir string, id Identity) (*serverKeys, error) {
	k, err := joinedKeys(id)
	if err != nil {
		return nil, err
	}
	k.path = filepath.Join(dir, serverKeysFile)
	data, err := safefile.Bytes(k.path, input.MaxSettings)
	if errors.Is(err, fs.ErrNotExist) {
		return k, nil
	}
	if err == nil {
		err = k.restore(data)
	}
	if err != nil {
		k.damaged = fmt.Errorf("read %s: %w; remove the file and restart the agent, to learn the keys from the server again", k.path, err)
		if k.unusable, _, err = ed25519.GenerateKey(nil); err != nil {
			return nil, err
		}
	}
	return k, nil
}

func (k *serverKeys) restore(data []byte) error {
	var stored storedServerKeys
	if err := json.Unmarshal(data, &stored); err != nil {
		return err
	}
	if stored.Host != k.host || stored.Joined != k.joined {
		return nil
	}
	cert, err := x509.ParseCertificate(stored.Succession)
	if err != nil {
		return err
	}
	keys, ok := wire.Successor(cert)
	if !ok {
		return errors.New("the certificate names no order key")
	}
	k.current = keys
	return nil
}

// follow moves to the newest keys that certs lead to, and stores them. The new keys apply even if
// they cannot be stored; the next call then tries again.
func (k *serverKeys) follow(certs []*x509.Certificate) (wire.ServerKeys, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if next := k.current.Follow(certs); next.CA != k.current.CA {
		k.current, k.unsaved, k.unlogged = next, k.path != "", true
	}
	if !k.unsaved {
		return k.current, nil
	}
	err := safefile.ReplaceJSON(k.path, storedServerKeys{k.host, k.joined, k.current.CA.Raw}, "  ", 0o600)
	k.unsaved = err != nil
	return k.current, err
}

// changed reports, once, that the keys have changed.
func (k *serverKeys) changed() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	changed := k.unlogged
	k.unlogged = false
	return changed
}

// secure makes conf accept only a certificate from the trusted CA, or from a successor that the chain proves.
func (k *serverKeys) secure(conf *tls.Config) *tls.Config {
	conf.NextProtos = append([]string{wire.ALPNSuccessions}, conf.NextProtos...)
	conf.InsecureSkipVerify = true // VerifyConnection takes the place of the default verification
	conf.VerifyConnection = func(s tls.ConnectionState) error {
		if k.damaged != nil {
			return k.damaged
		}
		keys, _ := k.follow(s.PeerCertificates) // learnKeys retries and logs a failed write
		err := wire.VerifyServer(s, keys.CA)
		_, rotated := wire.Successor(keys.CA)
		if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown && rotated {
			return fmt.Errorf("%w (this host trusts only order key %s and its CA; was the server restored from a backup that is older than its last key rotation?)",
				err, bundle.KeyID(keys.Orders))
		}
		return err
	}
	return conf
}

// trusted returns the server's keys. All copies of a link's identity share them.
func (id Identity) trusted() (*serverKeys, error) {
	if id.keys != nil {
		return id.keys, nil
	}
	return joinedKeys(id)
}

// OrderKey returns the key that must have signed the host's orders.
func (id Identity) OrderKey() ed25519.PublicKey {
	if id.keys == nil {
		return id.ServerKey
	}
	if id.keys.damaged != nil { // a reverse proxy's certificate lets a host connect without the server's CA
		return id.keys.unusable
	}
	id.keys.mu.Lock()
	defer id.keys.mu.Unlock()
	return id.keys.current.Orders
}

// OrderKey returns the key that must have signed the host's orders.
func (l *Link) OrderKey() ed25519.PublicKey { return l.identity().OrderKey() }

// learnKeys follows the successions that came with orders.
func (l *Link) learnKeys(successions [][]byte) {
	k := l.identity().keys
	if k == nil || k.damaged != nil {
		return
	}
	var certs []*x509.Certificate
	for _, der := range successions[:min(len(successions), wire.MaxSuccessions)] {
		if c, err := x509.ParseCertificate(der); err == nil { // without it, the orders are refused
			certs = append(certs, c)
		}
	}
	keys, err := k.follow(certs)
	if err != nil {
		l.log.Warn("cannot save the server's new keys; retrying", "err", err)
	}
	if k.changed() {
		l.log.Info("the server has rotated its keys; the previous ones are no longer accepted", "order_key", bundle.KeyID(keys.Orders))
		wait.Signal(l.refused) // renews the JWT now, so that the host stays connected when its signing key is retired
	}
}

// KeysProblem returns why the host trusts no server, or nil.
func (id Identity) KeysProblem(state string) error {
	k, err := loadServerKeys(state, id)
	if err != nil {
		return err
	}
	return k.damaged
}
