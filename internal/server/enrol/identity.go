package enrol

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/afloat-project/afloat/internal/base/durable"
)

// identityFile holds every secret of one server. One file, so that a first
// start that is killed half-way leaves either all of the keys or none.
const identityFile = "identity.json"

// Identity is the server's own secrets, made at its first start, and the keys that have succeeded them.
type Identity struct {
	// account holds the hosts and storage what is durable, so that nothing that
	// a host names can ever reach the store.
	operator, system, account, storage nkeys.KeyPair
	// operatorSigner signs the accounts, and serverSigner the server's own users. They exist only in
	// memory, and NATS accepts nothing that the four keys above have signed, so those need no rotation.
	operatorSigner, serverSigner nkeys.KeyPair
	// signing, ca and orders are the first generation, which may be retired. Use Keys.
	signing  nkeys.KeyPair
	ca       *CA
	orders   ed25519.PrivateKey
	nonceKey []byte

	keys    atomic.Pointer[Keyring]
	syncing sync.Mutex // held while keys is replaced; guards saved
	saved   []byte     // the content of KeysFile
}

type identityJSON struct {
	Operator string `json:"operator_seed"`
	System   string `json:"system_account_seed"`
	Account  string `json:"account_seed"`
	Storage  string `json:"storage_seed"` // not in the first servers' files
	Signing  string `json:"signing_seed"`
	CAKey    []byte `json:"ca_key_pkcs8"`
	CACert   []byte `json:"ca_cert_der"`
	Orders   []byte `json:"orders_seed"`
	NonceKey []byte `json:"nonce_key"`
}

// Load reads the identity in dir, or makes one when there is none. A damaged
// identity is an error: making a new one would orphan every enrolled host.
func Load(dir *os.Root) (*Identity, error) {
	id, err := loadFirst(dir)
	if err != nil {
		return nil, err
	}
	if err := id.loadKeys(dir); err != nil {
		return nil, fmt.Errorf("read %s in the state directory: %w; remove the file to use the store's copy", KeysFile, err)
	}
	return id, nil
}

// loadFirst reads or creates identityFile.
func loadFirst(dir *os.Root) (*Identity, error) {
	data, err := dir.ReadFile(identityFile)
	if errors.Is(err, fs.ErrNotExist) {
		return create(dir)
	}
	if err != nil {
		return nil, fmt.Errorf("read server identity: %w", err)
	}
	var j identityJSON
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&j); err != nil {
		return nil, fmt.Errorf("read server identity: %w", err)
	}
	if j.Storage == "" {
		return j.upgrade(dir)
	}
	id, err := j.open()
	if err != nil {
		return nil, fmt.Errorf("read server identity: %w", err)
	}
	return id, nil
}

// upgrade gives an identity of the first servers its storage account. They
// cannot read the file any more, and so never start beside a store that has moved.
func (j identityJSON) upgrade(dir *os.Root) (*Identity, error) {
	if err := makeKey(&j.Storage, nkeys.CreateAccount); err != nil {
		return nil, fmt.Errorf("create storage account: %w", err)
	}
	if _, err := j.open(); err != nil {
		return nil, fmt.Errorf("read server identity: %w", err)
	}
	return j.store(dir)
}

func create(dir *os.Root) (*Identity, error) {
	j, err := generate()
	if err != nil {
		return nil, fmt.Errorf("create server identity: %w", err)
	}
	return j.store(dir)
}

func (j identityJSON) store(dir *os.Root) (*Identity, error) {
	data, err := json.Marshal(j)
	if err != nil {
		return nil, fmt.Errorf("create server identity: %w", err)
	}
	if err := durable.WriteIn(dir, identityFile, data, 0o600); err != nil {
		return nil, fmt.Errorf("write server identity: %w", err)
	}
	return j.open()
}

func generate() (identityJSON, error) {
	var j identityJSON
	for _, k := range []struct {
		seed *string
		make func() (nkeys.KeyPair, error)
	}{
		{&j.Operator, nkeys.CreateOperator}, {&j.System, nkeys.CreateAccount},
		{&j.Account, nkeys.CreateAccount}, {&j.Storage, nkeys.CreateAccount}, {&j.Signing, nkeys.CreateAccount},
	} {
		if err := makeKey(k.seed, k.make); err != nil {
			return j, err
		}
	}
	_, orders, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return j, err
	}
	j.Orders = orders.Seed()
	j.NonceKey = make([]byte, 32)
	rand.Read(j.NonceKey) // never fails: crypto/rand aborts the process instead
	j.CAKey, j.CACert, err = generateCA("afloat CA", time.Now())
	return j, err
}

func makeKey(to *string, create func() (nkeys.KeyPair, error)) error {
	pair, err := create()
	if err != nil {
		return err
	}
	seed, err := pair.Seed()
	*to = string(seed)
	return err
}

func (j identityJSON) open() (*Identity, error) {
	id := &Identity{nonceKey: j.NonceKey}
	for _, k := range []struct {
		name, seed string
		pair       *nkeys.KeyPair
		kind       nkeys.PrefixByte
	}{
		{"operator", j.Operator, &id.operator, nkeys.PrefixByteOperator},
		{"system account", j.System, &id.system, nkeys.PrefixByteAccount},
		{"account", j.Account, &id.account, nkeys.PrefixByteAccount},
		{"storage account", j.Storage, &id.storage, nkeys.PrefixByteAccount},
		{"signing", j.Signing, &id.signing, nkeys.PrefixByteAccount},
	} {
		pair, err := derived(nkeys.FromSeed([]byte(k.seed)))
		if err != nil {
			return nil, fmt.Errorf("%s key: %w", k.name, err)
		}
		if pub, err := pair.PublicKey(); err != nil || nkeys.Prefix(pub) != k.kind {
			return nil, fmt.Errorf("%s key has the wrong type", k.name)
		}
		*k.pair = pair
	}
	if len(j.Orders) != ed25519.SeedSize || len(j.NonceKey) < 32 {
		return nil, errors.New("orders or nonce key has the wrong length")
	}
	id.orders = ed25519.NewKeyFromSeed(j.Orders)
	ca, err := openCA(j.CAKey, j.CACert)
	if err != nil {
		return nil, err
	}
	id.ca = ca
	if id.operatorSigner, err = derived(nkeys.CreateOperator()); err != nil {
		return nil, err
	}
	if id.serverSigner, err = derived(nkeys.CreateAccount()); err != nil {
		return nil, err
	}
	return id, nil
}

// OrdersKey returns the newest key that signs Desired and Permit.
func (id *Identity) OrdersKey() ed25519.PrivateKey { return id.Keys().Newest().orders }

// CA returns the newest authority behind the server's certificates.
func (id *Identity) CA() *CA { return id.Keys().Newest().ca }

// Name tells this server from others: the head of a hash of its first CA certificate.
func (id *Identity) Name() string { return id.ca.Hash()[:16] }

// PeerMAC proves to the other servers with this identity that one of them has written data.
func (id *Identity) PeerMAC(data []byte) []byte { return id.Keys().Newest().peerMAC(data) }
