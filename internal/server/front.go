package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/quota"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/store"
)

// front is where hosts and people arrive: the state directory, the keys, the
// listeners and what bounds them. It lasts as long as the process. Of several
// servers each has one, whoever leads.
type front struct {
	cfg      Config
	log      *slog.Logger
	identity *enrol.Identity
	embedded *store.Embedded
	// strangers measures addresses, known those who belong here, room the connections.
	strangers *quota.Meter
	known     *quota.Meter
	proofs    *quota.Meter
	enrolled  sync.Map // nkeys of the hosts that belong here
	nkeys     sync.Map // the same by host
	keys      sync.Map // enrol.Access of people elsewhere, by id
	regulars  *regulars
	turns     *turns // for the handshakes of these
	room      Room
	intake    *intake

	roots []*os.Root
	lock  *os.File
	// waiting guards waitingDir.
	waiting sync.Mutex

	mu        sync.Mutex // guards natsAddr and httpsURLs
	natsAddr  net.Addr
	httpsURLs []string
}

// openFront locks the state directory and starts the embedded NATS server. Hosts
// cannot connect yet.
func openFront(cfg Config) (*front, error) {
	f := &front{cfg: cfg, log: cfg.Log, strangers: cmp.Or(cfg.strangers, strangers()), known: known(), proofs: proofs(), regulars: newRegulars(), intake: newIntake(),
		turns: newTurns(2 * runtime.GOMAXPROCS(0))}
	if err := f.open(); err != nil {
		f.close()
		return nil, err
	}
	return f, nil
}

func (f *front) open() (err error) {
	if err = f.openDirs(); err != nil {
		return err
	}
	if f.identity, err = enrol.Load(f.roots[0]); err != nil {
		return err
	}
	if err = errors.Join(f.dropForeign(), f.placed()); err != nil {
		return err
	}
	if f.room, err = room(); err != nil {
		return err
	}
	f.embedded, err = store.Embed(store.EmbedConfig{
		Dir: filepath.Join(f.cfg.Dir, "jetstream"), Listen: f.cfg.NATSListen, TLS: f.TLS(), Stores: f.cfg.Cluster == nil,
		Identity: f.identity, Log: f.cfg.Log, Room: f.room.Hosts, Proven: f.Proven,
	})
	return err
}

func (f *front) close() {
	if f.embedded != nil {
		f.embedded.Close()
	}
	for _, r := range f.roots {
		r.Close()
	}
	if f.lock != nil {
		f.lock.Close() // releases the lock
	}
}

// guard keeps strangers and floods out until ctx ends, and says what it refused.
func (f *front) guard(ctx context.Context, refused func(audit.Entry)) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { f.embedded.Guard(ctx) })
	wg.Go(func() { f.expel(ctx, refused) })
	f.embedded.Violations(ctx, func(v store.Violation) { refused(violated(v)) })
}

// accept opens the listener for hosts.
func (f *front) accept() error {
	addr, err := f.embedded.Accept()
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.natsAddr = addr
	return nil
}

// NATSAddr is where hosts connect, nil before they can.
func (f *front) NATSAddr() net.Addr {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.natsAddr
}

// SetHTTPS tells the server where its HTTPS listener is, for the join command.
func (f *front) SetHTTPS(addr net.Addr) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.httpsURLs = nil
	_, port, err := net.SplitHostPort(addr.String())
	if err != nil {
		return
	}
	for _, host := range f.cfg.Advertise {
		f.httpsURLs = append(f.httpsURLs, "https://"+net.JoinHostPort(host, port))
	}
}

// URL is the first address under which hosts reach the server, "" before SetHTTPS.
func (f *front) URL() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.httpsURLs) == 0 {
		return ""
	}
	return f.httpsURLs[0]
}

// belongs notes whether a host may come.
func (f *front) belongs(reg enrol.Registration) {
	if reg.Revoked.IsZero() {
		f.enrolled.Store(reg.NKey, true)
		f.nkeys.Store(reg.Host, reg.NKey)
		return
	}
	f.enrolled.Delete(reg.NKey)
	f.nkeys.Delete(reg.Host)
}

func natsURLs(advertise []string, addr net.Addr) []string {
	if addr == nil {
		return nil
	}
	_, port, err := net.SplitHostPort(addr.String())
	if err != nil {
		return nil
	}
	urls := make([]string, len(advertise))
	for i, host := range advertise {
		urls[i] = "tls://" + net.JoinHostPort(host, port)
	}
	return urls
}

// openDirs makes the state directory, locks it and opens its folders.
func (f *front) openDirs() error {
	if err := os.MkdirAll(filepath.Join(f.cfg.Dir, "jetstream"), 0o700); err != nil {
		return fmt.Errorf("make state directory: %w", err)
	}
	// The group may reach the socket in it, and nothing else.
	if err := os.Chmod(f.cfg.Dir, 0o750); err != nil {
		return fmt.Errorf("make state directory: %w", err)
	}
	for _, dir := range []string{f.cfg.Dir, filepath.Join(f.cfg.Dir, "bundles")} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return fmt.Errorf("make state directory: %w", err)
		}
		root, err := os.OpenRoot(dir)
		if err != nil {
			return fmt.Errorf("open state directory: %w", err)
		}
		f.roots = append(f.roots, root)
	}
	lock, err := LockState(f.roots[0])
	f.lock = lock
	return err
}

// LockState makes sure that nobody else uses a state directory, until the file
// is closed or the process ends. It returns ErrRunning when somebody still does
// after lockPatience: a server that was killed takes a moment to be gone.
func LockState(dir *os.Root) (*os.File, error) {
	lock, err := dir.OpenFile("lock", os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock state directory: %w", err)
	}
	tick := time.NewTicker(lockPatience / 20)
	defer tick.Stop()
	err = unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	for begun := time.Now(); errors.Is(err, unix.EWOULDBLOCK) && time.Since(begun) < lockPatience; <-tick.C {
		err = unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	}
	if err != nil {
		lock.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fmt.Errorf("lock state directory %s: %w", dir.Name(), ErrRunning)
		}
		return nil, fmt.Errorf("lock state directory: %w", err)
	}
	return lock, nil
}

const lockPatience = time.Second

// ErrRunning: another server uses the same state directory.
var ErrRunning = errors.New("another afloat server is using it")

// GiveBack gives root's files in a state directory to the directory's owner. A command that root
// ran there would else leave some that the server cannot read.
func GiveBack(state string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	dir, err := os.OpenRoot(state)
	if err != nil {
		return err
	}
	defer dir.Close()
	var top unix.Stat_t
	if err := unix.Stat(state, &top); err != nil || top.Uid == 0 {
		return err
	}
	return fs.WalkDir(dir.FS(), ".", func(name string, _ fs.DirEntry, err error) error {
		info, statErr := dir.Lstat(name)
		if err := errors.Join(err, statErr); err != nil {
			return err
		}
		if st := info.Sys().(*syscall.Stat_t); st.Uid != 0 || !info.IsDir() && st.Nlink > 1 { // a link may be to any file
			return nil
		}
		return dir.Lchown(name, int(top.Uid), int(top.Gid))
	})
}
