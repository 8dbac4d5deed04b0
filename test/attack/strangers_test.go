package attack

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nkeys"
	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
)

// strangers are about somebody without any identity, at an address of his own.
func strangers() []Attack {
	return []Attack{
		{Name: "take all connections as a stranger", Try: takeConnections},
		{Name: "hold silent connections at a host's own address", Try: crowdOut},
		{Name: "use up the handshakes of a host's own address", Try: useUpAddress, Long: true},
		{Name: "flood the hosts' port from a host's own address", Try: floodPort, Long: true},
		{Name: "take all descriptors as a viewer on the server's machine", Try: takeSocket},
		{Name: "take the processor with handshakes", Try: takeHandshakes, Long: true},
		{Name: "fill the audit trail with one used-up token", Try: repeatJoin},
	}
}

// call dials as the stranger.
func (w *World) strange(address string) (net.Conn, error) {
	u, err := url.Parse(address)
	w.check(err)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	return d.DialContext(ctx, "tcp", u.Host)
}

func takeConnections(_ *testing.T, w *World) string {
	w.Kill()
	w.Files = 1024
	w.Start()
	var status api.Status
	w.check(w.Get(api.PathStatus, nil, &status))
	for range 1100 {
		for _, address := range []string{status.NATS[0], status.HTTPS[0]} {
			if c, err := w.strange(address); err == nil {
				defer c.Close()
			}
		}
	}
	if !w.Answers() {
		return "the operator is not answered"
	}
	made := w.Token(api.CreateTokenRequest{}) // a write to the store
	pair, err := nkeys.CreateUser()
	w.check(err)
	reply, err := w.Join(made.Token, pair, "honest", nil)
	if err != nil {
		return fmt.Sprintf("hosts cannot join: %v", err)
	}
	x := &Thief{ID: reply.Host, Pair: pair, Reply: reply}
	if !polltest.Within(2*time.Second, polltest.Interval, func() bool { x.NC, err = w.Connect(x); return err == nil }) {
		return fmt.Sprintf("hosts cannot connect: %v", err)
	}
	w.check(x.Say(nil))
	return ""
}

func takeHandshakes(_ *testing.T, w *World) string {
	var status api.Status
	w.check(w.Get(api.PathStatus, nil, &status))
	var done atomic.Int64
	var callers sync.WaitGroup
	begun := time.Now()
	for range 8 {
		callers.Go(func() {
			for time.Since(begun) < 8*time.Second {
				c, err := w.strange(status.HTTPS[0])
				if err != nil {
					continue
				}
				if tls.Client(c, &tls.Config{InsecureSkipVerify: true}).Handshake() == nil {
					done.Add(1)
				}
				_ = c.Close() // nothing was sent on it
			}
		})
	}
	callers.Wait()
	if got := done.Load(); got > 5000 {
		return fmt.Sprintf("%d handshakes", got)
	}
	return ""
}

const everywhere = "name: fix\ntarget: {live: fix}\nwaves:\n  - {name: all, size: 100%, soak: 0s}\n"

// besieged is a host that a fix is ready for, and where its server listens.
func (w *World) besieged() (*Agent, *url.URL) {
	w.t.Helper()
	a := w.Agent("h1")
	w.Bundle("fix", agenttest.Module{})
	var status api.Status
	w.check(w.Get(api.PathStatus, nil, &status))
	u, err := url.Parse(status.HTTPS[0])
	w.check(err)
	return a, u
}

// crowdOut is a user without rights on a host: he holds more silent connections
// than the server has room for, and dials again whenever one is closed.
func crowdOut(t *testing.T, w *World) string {
	a, u := w.besieged()
	ctx, end := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	defer callers.Wait()
	defer end()
	var dials atomic.Int64
	for range 1500 {
		callers.Go(func() { holdSilent(ctx, u.Host, &dials) })
	}
	polltest.Until(w.t, "the server is crowded", func() bool { return dials.Load() > 2000 })
	w.check(w.Post(api.PathRollouts, api.StartRolloutRequest{Policy: everywhere}, nil))
	if !polltest.Within(10*time.Second, polltest.Interval, func() bool { return a.Runs(t) == "fix" }) {
		return "a host without its fix"
	}
	return ""
}

// useUpAddress is the same user, with as many handshakes as the server grants him and more.
func useUpAddress(t *testing.T, w *World) string {
	a, u := w.besieged()
	ctx, end := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	defer callers.Wait()
	defer end()
	var refused atomic.Int64
	for range 64 {
		callers.Go(func() {
			d := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}}
			for ctx.Err() == nil {
				if c, err := d.DialContext(ctx, "tcp", u.Host); err == nil {
					_ = c.Close()
				} else {
					refused.Add(1)
				}
			}
		})
	}
	if !polltest.Within(60*time.Second, polltest.Interval, func() bool { return refused.Load() > 1000 }) {
		return "handshakes without end"
	}
	w.check(w.Post(api.PathRollouts, api.StartRolloutRequest{Policy: everywhere}, nil))
	if !polltest.Within(10*time.Second, polltest.Interval, func() bool { return a.Runs(t) == "fix" }) {
		return "a host without its fix"
	}
	return ""
}

// floodPort is the same user at the port of the hosts' own connections: he opens
// them as fast as he can, silent ones, half-open handshakes and whole ones, while
// the host comes back from a restart.
func floodPort(t *testing.T, w *World) string {
	a, _ := w.besieged()
	var status api.Status
	w.check(w.Get(api.PathStatus, nil, &status))
	u, err := url.Parse(status.NATS[0])
	w.check(err)
	ctx, end := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	defer callers.Wait()
	defer end()
	var dials atomic.Int64
	for i := range 96 {
		callers.Go(func() { pester(ctx, u.Host, i%3, &dials) })
	}
	polltest.Until(w.t, "the flood", func() bool { return dials.Load() > 6000 })
	a.Stop()
	w.check(w.Post(api.PathRollouts, api.StartRolloutRequest{Policy: everywhere}, nil))
	begun := time.Now()
	w.Run(a)
	if !polltest.Within(10*time.Second, polltest.Interval, func() bool { return a.Runs(t) == "fix" }) {
		return "a host without its fix"
	}
	t.Logf("back with its fix after %s, %d connections were opened", time.Since(begun), dials.Load())
	return ""
}

// pester opens connections to the hosts' port and keeps the last hundred of them.
// how: 0 says nothing, 1 begins a handshake, 2 completes it.
func pester(ctx context.Context, address string, how int, dials *atomic.Int64) {
	var open [100]net.Conn
	for n := 0; ctx.Err() == nil; n = (n + 1) % len(open) {
		if open[n] != nil {
			_ = open[n].Close() // the server may have done so
		}
		d := net.Dialer{Timeout: time.Second}
		c, err := d.DialContext(ctx, "tcp", address)
		if open[n] = c; err != nil {
			open[n] = nil
			continue
		}
		dials.Add(1)
		_ = c.SetDeadline(time.Now().Add(time.Second))
		switch how {
		case 1:
			_, _ = c.Write([]byte{22, 3, 1, 2, 0, 1}) // the head of a ClientHello
		case 2:
			_, _ = bufio.NewReader(c).ReadString('\n') // what NATS says first
			_ = tls.Client(c, &tls.Config{InsecureSkipVerify: true}).HandshakeContext(ctx)
		}
	}
	for _, c := range open {
		if c != nil {
			_ = c.Close()
		}
	}
}

func holdSilent(ctx context.Context, address string, dials *atomic.Int64) {
	for ctx.Err() == nil {
		d := net.Dialer{Timeout: time.Second}
		c, err := d.DialContext(ctx, "tcp", address)
		if err == nil {
			dials.Add(1)
			stop := context.AfterFunc(ctx, func() { _ = c.Close() })
			_, _ = c.Read(make([]byte, 1)) // until the server closes it
			stop()
			_ = c.Close()
		}
		select {
		case <-ctx.Done():
		case <-time.After(500 * time.Millisecond):
		}
	}
}

// repeatJoin is by a host that has joined, and sends the same request again and again.
func repeatJoin(_ *testing.T, w *World) string {
	made := w.Token(api.CreateTokenRequest{Uses: 1})
	pair, err := nkeys.CreateUser()
	w.check(err)
	_, err = w.Join(made.Token, pair, "thief", nil)
	w.check(err)
	before := w.records()
	for range 50 {
		_, err = w.Join(made.Token, pair, "thief", nil)
		w.check(err) // its answer may have been lost
	}
	if more := w.records() - before; more > 0 {
		return fmt.Sprintf("%d more records", more)
	}
	return ""
}

// takeSocket holds silent connections to the operators' socket as another user.
func takeSocket(t *testing.T, w *World) string {
	if os.Getuid() != 0 {
		t.Skip("only root can be another user too")
	}
	w.Kill()
	w.Files = 1024
	w.Start()
	socket := filepath.Join(w.Dir, "s")
	for dir := socket; dir != os.TempDir() && dir != "/"; dir = filepath.Dir(dir) {
		w.check(os.Chmod(dir, 0o777))
	}
	// The server does not evict another user's only connection, so this is the first one to time out.
	oldest, err := net.Dial("unix", socket)
	w.check(err)
	defer oldest.Close()
	dialled := make(chan int)
	go func() {
		runtime.LockOSThread() // and never unlocked: the thread ends with its user
		n := 0
		defer func() { dialled <- n }()
		if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, ^uintptr(0), 65534, ^uintptr(0)); errno != 0 {
			return
		}
		for range 1100 {
			fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
			if err != nil {
				return
			}
			t.Cleanup(func() { _ = unix.Close(fd) })
			if unix.Connect(fd, &unix.SockaddrUnix{Name: socket}) == nil {
				n++
			}
		}
	}()
	if n := <-dialled; n < 1000 {
		t.Fatalf("only %d connections were made", n)
	}
	if !w.Answers() {
		return "the operator is not answered"
	}
	w.check(oldest.SetReadDeadline(time.Now().Add(10 * time.Millisecond)))
	if _, err := oldest.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		return "the operator waited until the silent connections timed out"
	}
	fds, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", w.process.Process.Pid))
	w.check(err)
	if len(fds) > 512 {
		return fmt.Sprintf("%d of the server's 1024 descriptors", len(fds))
	}
	return ""
}
