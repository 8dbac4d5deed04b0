package edge

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// EmbedConfig is what the embedded NATS server needs.
type EmbedConfig struct {
	Dir      string // JetStream's own folder
	Stores   bool   // it keeps the store, and not only the hosts' connections
	Listen   string // HOST:PORT for hosts; port 0 picks one
	TLS      *tls.Config
	Identity *enrol.Identity
	Log      *slog.Logger
	// Room is how many connections there may be at once, 0 for any number.
	Room int
	// Proven is called with the address of each host that has connected; it may be nil.
	Proven func(remote string)
	// WebSocket opens the loopback listener to which ServeWebSocket relays.
	WebSocket bool
}

// Embedded is a NATS server in this process. Hosts cannot connect before Accept.
type Embedded struct {
	own      atomic.Int32 // connections of this process, which last as long as it does
	ns       *server.Server
	resolver *server.MemAccResolver
	identity *enrol.Identity
	watch    *watch
	door     *door
	system   *nats.Conn
	tunnels  tunnels

	updating sync.Mutex     // held while the hosts' account is updated; guards keys
	keys     *enrol.Keyring // whose signing keys the account has
}

const (
	startLimit = 60 * time.Second
	// handshakeLimit is generous: a host under emulation needs seconds for TLS.
	handshakeLimit = 20 * time.Second
	pingInterval   = 30 * time.Second
)

// Embed starts the server and its storage, not yet its listener.
func Embed(cfg EmbedConfig) (*Embedded, error) {
	host, port, err := splitListen(cfg.Listen)
	if err != nil {
		return nil, err
	}
	claims, err := cfg.Identity.Claims(nil)
	if err != nil {
		return nil, fmt.Errorf("start nats: %w", err)
	}
	e := &Embedded{resolver: &server.MemAccResolver{}, identity: cfg.Identity, keys: cfg.Identity.Keys()}
	if err := errors.Join(moveStorage(cfg.Dir, claims.Account, claims.Storage), e.resolver.Store(claims.System, claims.SystemJWT),
		e.resolver.Store(claims.Account, claims.AccountJWT), e.resolver.Store(claims.Storage, claims.StorageJWT)); err != nil {
		return nil, fmt.Errorf("start nats: %w", err)
	}
	e.ns, err = server.NewServer(&server.Options{
		ServerName: "afloat", Host: host, Port: port, DontListen: true,
		NoSigs: true, NoLog: true, TLSConfig: cfg.TLS, TLS: true,
		TLSTimeout: handshakeLimit.Seconds(), AuthTimeout: handshakeLimit.Seconds(),
		PingInterval: pingInterval, MaxPingsOut: 2, MaxPayload: 1 << 20, MaxConn: cfg.Room,
		// Each reply has its own subject, so the cache rarely hits, and each new subscription scans it.
		NoSublistCache: true,
		// The early ping only measures the round trip, which afloat does not use.
		DisableShortFirstPing: true,
		JetStream:             cfg.Stores, StoreDir: cfg.Dir, SyncAlways: true,
		// By default, the free space at the start is a limit that stays after the disk has been cleared.
		JetStreamMaxStore: math.MaxInt64 / 2,
		TrustedOperators:  []*jwt.OperatorClaims{claims.Operator}, SystemAccount: claims.System,
		AccountResolver: e.resolver, Cluster: server.ClusterOpts{NoAdvertise: true},
		Websocket: webSocketOptions(cfg.WebSocket),
	})
	if err != nil {
		return nil, fmt.Errorf("start nats: %w", err)
	}
	e.watch = newWatch(e.ns, &e.tunnels, cfg.Log)
	e.ns.SetLoggerV2(e.watch, false, false, false)
	e.ns.Start()
	if !e.ns.ReadyForConnections(startLimit) {
		e.Close()
		return nil, fmt.Errorf("start nats: not ready after %s%s", startLimit, e.watch.lastError())
	}
	e.door = newDoor(e.ns, &e.tunnels, cfg)
	if err := e.hear(claims.Account); err != nil {
		e.Close()
		return nil, fmt.Errorf("start nats: %w", err)
	}
	return e, nil
}

// hear learns who connects to the hosts' account.
func (e *Embedded) hear(account string) (err error) {
	if e.system, err = e.connect("system", e.identity.SystemUser); err != nil {
		return err
	}
	return e.door.hear(e.system, account)
}

// Conn describes a connection.
type Conn = server.ConnInfo

// Unauthenticated returns the connections that have proven no identity, oldest first, if there
// are more than most. NATS keeps them in its global account until they prove to belong to another.
func (e *Embedded) Unauthenticated(most int) []*Conn {
	global := e.ns.GlobalAccount()
	if global.NumLocalConnections() <= most {
		return nil
	}
	// A connection enters the global account before it has an ID, so a listing of that account is a data race.
	list, err := e.ns.Connz(&server.ConnzOptions{Limit: math.MaxInt32})
	if err != nil { // the server is ending
		return nil
	}
	return slices.DeleteFunc(list.Conns, func(c *Conn) bool { return e.ns.GetClient(c.Cid).Account() != global })
}

// Disconnect closes a connection by its Cid.
func (e *Embedded) Disconnect(cid uint64) { e.door.close(cid) }

// Expel closes the connections of an nkey, which may come back a little later.
func (e *Embedded) Expel(nkey string) { e.door.expel(nkey, time.Now()) }

// Empty closes the connections of all hosts, which then try other servers.
func (e *Embedded) Empty() { e.door.empty() }

// moveStorage brings the files of the first servers, which kept them in the
// account of the hosts, to the account of the storage. JetStream names a folder
// after each account. One rename: a crash leaves them in either place, whole.
func moveStorage(dir, from, to string) error {
	root := filepath.Join(dir, "jetstream")
	err := os.Rename(filepath.Join(root, from), filepath.Join(root, to))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("move the store to its own account: %w", err)
	}
	return durable.SyncDir(root)
}

func splitListen(listen string) (string, int, error) {
	host, p, err := net.SplitHostPort(listen)
	if err != nil {
		return "", 0, fmt.Errorf("read listen address %q: %w", listen, err)
	}
	port, err := strconv.ParseUint(p, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("invalid listen address %q: bad port %q", listen, p)
	}
	if port == 0 {
		return host, server.RANDOM_PORT, nil
	}
	return host, int(port), nil
}

// Accept opens the listener for hosts. Call it once revocations are in place
// and somebody answers, so that nobody slips in before.
func (e *Embedded) Accept() (net.Addr, error) {
	ready := make(chan struct{})
	e.ns.AcceptLoop(ready)
	<-ready
	addr, ok := e.ns.Addr().(*net.TCPAddr)
	if !ok || addr == nil {
		return nil, fmt.Errorf("listen for hosts%s", e.watch.lastError())
	}
	return addr, nil
}

// Connect opens the server's connection to the storage, inside the process.
func (e *Embedded) Connect() (*nats.Conn, error) { return e.connect("storage", e.identity.StorageUser) }

// ConnectFleet opens the server's connection to the hosts. Nothing durable can
// be reached over it.
func (e *Embedded) ConnectFleet() (*nats.Conn, error) {
	return e.connect("fleet", e.identity.FleetUser)
}

func (e *Embedded) connect(name string, user func() (string, nkeys.KeyPair, error)) (*nats.Conn, error) {
	token, pair, err := user()
	if err != nil {
		return nil, fmt.Errorf("connect to the embedded NATS server: %w", err)
	}
	nc, err := nats.Connect("", nats.InProcessServer(e.ns), nats.Name("afloat server: "+name),
		nats.UserJWT(func() (string, error) { return token, nil }, pair.Sign),
		nats.MaxReconnects(-1), nats.ReconnectWait(100*time.Millisecond), nats.Timeout(handshakeLimit))
	if err != nil {
		return nil, fmt.Errorf("connect to the embedded NATS server: %w%s", err, e.watch.lastError())
	}
	e.own.Add(1)
	return nc, nil
}

// Revoke makes the NATS server refuse the given nkeys' JWTs, and drops their
// connections at once. revoked is the whole list: it replaces the one before. It
// takes a while where many are connected: NATS looks at each.
func (e *Embedded) Revoke(revoked map[string]time.Time) error {
	e.updating.Lock()
	defer e.updating.Unlock()
	e.door.revoke(revoked)
	return e.updateAccount(revoked)
}

// updateAccount gives the hosts' account the active signing keys, and these revocations.
func (e *Embedded) updateAccount(revoked map[string]time.Time) error {
	claims, err := e.identity.Claims(listed(revoked, time.Now()))
	if err != nil {
		return fmt.Errorf("revoke hosts: %w", err)
	}
	account, err := e.ns.LookupAccount(claims.Account)
	if err != nil {
		return fmt.Errorf("revoke hosts: %w", err)
	}
	ac, err := jwt.DecodeAccountClaims(claims.AccountJWT)
	if err != nil {
		return fmt.Errorf("revoke hosts: %w", err)
	}
	if err := e.resolver.Store(claims.Account, claims.AccountJWT); err != nil {
		return fmt.Errorf("revoke hosts: %w", err)
	}
	e.ns.UpdateAccountClaims(account, ac)
	return nil
}

// maxListed is how many revocations the account's JWT names, which may have 1 MB.
// Who was revoked before them may connect, and is sent away by the door.
const maxListed = 4000

// listed are the newest revocations, without those whose JWTs have ended anyway.
func listed(revoked map[string]time.Time, now time.Time) map[string]time.Time {
	out := maps.Clone(revoked)
	maps.DeleteFunc(out, func(_ string, at time.Time) bool { return now.Sub(at) > enrol.UserLife+24*time.Hour })
	if len(out) <= maxListed {
		return out
	}
	newest := slices.SortedFunc(maps.Values(out), func(a, b time.Time) int { return b.Compare(a) })
	maps.DeleteFunc(out, func(_ string, at time.Time) bool { return !at.After(newest[maxListed]) })
	return out
}

// Violations delivers what hosts tried and were not allowed to; see Violation.
// It blocks until ctx ends. Call it at most once.
func (e *Embedded) Violations(ctx context.Context, each func(Violation)) {
	e.watch.run(ctx, each)
}

// Connections is the number of hosts connected now.
func (e *Embedded) Connections() int { return max(0, e.ns.NumClients()-int(e.own.Load())) }

// Close stops the server and waits for it.
func (e *Embedded) Close() {
	if e.system != nil {
		e.system.Close()
	}
	e.ns.Shutdown()
	e.ns.WaitForShutdown()
}
