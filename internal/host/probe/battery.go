package probe

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/hook"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/subprocess"
)

// Result is what came of one probe.
type Result struct {
	Name   string `json:"name"`
	Failed string `json:"failed,omitempty"` // why, "" if it passed
	MS     int64  `json:"ms"`               // half of the tries took no longer
	Least  int64  `json:"least_ms"`         // what the fastest of several took, 0 if there was only one
	// Short: the host had no room for the probe, so it says nothing about anything else.
	Short bool `json:"short,omitempty"`
	// NotRun reports that an administrator's probe could not be started. Failed has the cause.
	NotRun bool `json:"not_run,omitempty"`
	// Pressure is how much of the time programs had to wait for the host's processors, disks or memory meanwhile, in percent.
	Pressure float64 `json:"pressure,omitempty"`
}

// builtinWithin is how long a probe of afloat's own may take. They all are over in some
// milliseconds; the rest is for machines that are very busy.
const builtinWithin = 10 * time.Second

// Battery tries, all at once, what any host must be able to do whatever is patched, and
// runs the programs in probes.d of the configuration's folder. It changes nothing that stays.
// Unless they are to be tried once, it measures what they take.
func Battery(ctx context.Context, config string, once bool) []Result {
	all := []single{
		{"start a program", startProgram},
		{"start a program in namespaces of its own", startApart},
		{"TCP", overTCP}, {"UDP", overUDP}, {"unix sockets", overUnix}, {"timers", sleepShortly},
	}
	if runtime.GOARCH == "amd64" { // the program is x86 code
		small, err := place32()
		if err == nil {
			defer small.Close()
		}
		all = append(all, single{"start a 32-bit program", func(ctx context.Context) error {
			return errors.Join(err, runProgram(ctx, fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), small.Fd()), 0))
		}})
	}
	for kind, dir := range writable() {
		all = append(all, single{"write to " + kind, func(context.Context) error { return writeAndRead(dir) }})
	}
	all = append(all, owners(filepath.Join(config, probes))...)
	results := make([]Result, len(all))
	var over sync.WaitGroup
	for i, one := range all {
		over.Go(func() { results[i] = one.run(ctx) })
	}
	over.Wait()
	start := time.Now()
	for i, one := range slices.Backward(all) { // writing is the last of them, and the first that a patch slows
		if !once && one.builtin() && results[i].Failed == "" && time.Since(start) < timedOver {
			one.time(ctx, &results[i])
		}
	}
	waits := pressure()
	for i := range results {
		results[i].Pressure = waits
	}
	ordering.Sort(results, func(a, b Result) int { return strings.Compare(a.Name, b.Name) })
	return results
}

// Broken is what fails and did not before, nil for nothing. A probe that was not there is not counted.
func Broken(before, after []Result) []string {
	var broken []string
	for _, r := range after {
		i := slices.IndexFunc(before, func(b Result) bool { return b.Name == r.Name })
		if r.Failed != "" && !r.Short && i >= 0 && before[i].Failed == "" {
			broken = append(broken, r.Name+": "+r.Failed)
		}
	}
	return broken
}

// Slower is what takes much longer than before, nil for nothing. Only the fastest of the tries
// counts: a busy host slows some of them, a live patch slows all. Where programs wait for the
// host's own parts more than before, those are to blame.
func Slower(before, after []Result) []string {
	var slower []string
	for _, r := range after {
		i := slices.IndexFunc(before, func(b Result) bool { return b.Name == r.Name })
		if i < 0 || r.Failed != "" || before[i].Failed != "" || strings.HasPrefix(r.Name, probes) {
			continue
		}
		if was := before[i].MS; r.Least > 2*was+muchMS && r.Pressure <= before[i].Pressure+muchPressure {
			slower = append(slower, fmt.Sprintf("%s now takes at least %d ms (before: %d ms)", r.Name, r.Least, was))
		}
	}
	return slower
}

const (
	muchMS       = 5  // more than what tells an idle host from a busy one
	muchPressure = 25 // percent; the probes themselves make some
)

// batteryWithin is how long a process that runs them all may take.
const batteryWithin = answersWithin + 30*time.Second

// Probe runs Battery in a process of its own. One that hangs in the kernel does not take the caller with it.
func (h *Host) Probe(ctx context.Context, config string, once bool) ([]Result, error) {
	within, cancel := context.WithTimeout(ctx, batteryWithin)
	defer cancel()
	said, err := h.Run(within, h.Program, "--config", config, "probe", "--output", "json", fmt.Sprintf("--once=%t", once))
	if err != nil {
		return nil, fmt.Errorf("run health checks: %w", err)
	}
	var results []Result
	if err := json.Unmarshal([]byte(said), &results); err != nil {
		return nil, fmt.Errorf("run health checks: parse the results: %w", err)
	}
	return results, nil
}

type single struct {
	name string
	do   func(context.Context) error
}

// run returns in time, whatever the probe does: one that hangs in the kernel cannot be ended.
func (s single) run(ctx context.Context) Result {
	ctx, cancel := context.WithTimeout(ctx, answersWithin)
	defer cancel()
	within := builtinWithin
	if !s.builtin() {
		within = answersWithin
	}
	start, over := time.Now(), make(chan error, 1)
	go func() { over <- s.do(ctx) }()
	late := time.NewTimer(within)
	defer late.Stop()
	var err error
	select {
	case err = <-over:
	case <-ctx.Done():
		err = fmt.Errorf("timed out after %s", humanize.Duration(answersWithin))
	case <-late.C:
		err = fmt.Errorf("timed out after %s", humanize.Duration(within))
	}
	r := Result{Name: s.name, MS: time.Since(start).Milliseconds()}
	if err != nil {
		r.Failed, r.Short = err.Error(), s.builtin() && short(err)
		_, r.NotRun = errors.AsType[startError](err)
	}
	return r
}

// short says that the host had no room: no live patch fills disks, and any user can use up the ports.
func short(err error) bool {
	return slices.ContainsFunc([]error{unix.ENOSPC, unix.EDQUOT, unix.EMFILE, unix.ENFILE, unix.ENOMEM, unix.EAGAIN, unix.EADDRINUSE, unix.EADDRNOTAVAIL}, func(no error) bool { return errors.Is(err, no) })
}

func (s single) builtin() bool { return !strings.HasPrefix(s.name, probes) }

const (
	tries     = 5           // how often it is measured what a probe takes
	timedOver = time.Second // after which none is measured any more
)

// time tries what works a few times more, each by itself: side by side they are in each other's way.
func (s single) time(ctx context.Context, r *Result) {
	var took []int64
	for range tries {
		again := s.run(ctx)
		if again.Failed != "" {
			return // it works now and then: it is not for this to say so
		}
		took = append(took, again.MS)
	}
	slices.Sort(took)
	r.MS, r.Least = took[len(took)/2], took[0]
}

// startError is the error of an administrator's probe that could not be started.
type startError struct{ error }

// owners are the programs by which the host's owner says what must still work.
func owners(dir string) []single {
	names, err := hook.In(dir)
	var all []single
	if err != nil { // those that can be run still speak
		all = append(all, single{probes, func(context.Context) error { return startError{err} }})
	}
	for _, name := range names {
		all = append(all, single{probes + "/" + name, func(ctx context.Context) error {
			err := hook.Exec(ctx, subprocess.Command{Args: []string{filepath.Join(dir, name)}}, new(hook.LastLine))
			if _, ok := errors.AsType[subprocess.StartError](err); ok {
				return startError{err}
			}
			return err
		}})
	}
	return all
}

// startProgram starts one that needs the dynamic linker.
func startProgram(ctx context.Context) error { return runProgram(ctx, "true", 0) }

// startApart needs no rights, as a user namespace comes first.
func startApart(ctx context.Context) error {
	return runProgram(ctx, "true", unix.CLONE_NEWUSER|unix.CLONE_NEWNS|unix.CLONE_NEWUTS|unix.CLONE_NEWIPC|unix.CLONE_NEWNET|unix.CLONE_NEWPID)
}

func runProgram(ctx context.Context, program string, namespaces uintptr) error {
	_, err := subprocess.Command{Args: []string{program}, Namespaces: namespaces}.Run(ctx)
	return err
}

// place32 keeps a small program of 32 bits in memory, as few hosts have one, and their folders for
// temporary files may be full, or run nothing.
func place32() (*os.File, error) {
	fd, err := unix.MemfdCreate("afloat-probe", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "afloat-probe")
	_, err = file.Write(program32())
	if err = errors.Join(err, file.Chmod(0o700)); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

func sleepShortly(context.Context) error {
	start, wait := time.Now(), unix.NsecToTimespec(int64(20*time.Millisecond))
	if err := unix.ClockNanosleep(unix.CLOCK_MONOTONIC, 0, &wait, nil); err != nil && !errors.Is(err, unix.EINTR) {
		return err
	}
	if took := time.Since(start); took > time.Second {
		return fmt.Errorf("a sleep of 20ms took %s", humanize.Rounded(took))
	}
	return nil
}

func overTCP(ctx context.Context) error { return overStream(ctx, "tcp", "127.0.0.1:0", nil) }

// overUnix lets the kernel name the listener. The client has a name, by which it is recognized.
func overUnix(ctx context.Context) error {
	return overStream(ctx, "unix", "", &net.UnixAddr{Net: "unix", Name: "@" + rand.Text()})
}

func overStream(ctx context.Context, network, address string, client net.Addr) error {
	var listen net.ListenConfig
	l, err := listen.Listen(ctx, network, address)
	if err != nil {
		return err
	}
	defer l.Close()
	return echoThrough(ctx, l, client)
}

// echoThrough exchanges a message through a listener, to which any user may have connected first.
func echoThrough(ctx context.Context, l net.Listener, client net.Addr) error {
	dial := net.Dialer{LocalAddr: client}
	c, err := dial.DialContext(ctx, l.Addr().Network(), l.Addr().String())
	if err != nil {
		return err
	}
	defer c.Close()
	peer, err := l.Accept()
	for err == nil && peer.RemoteAddr().String() != c.LocalAddr().String() {
		_ = peer.Close()
		peer, err = l.Accept()
	}
	if err != nil {
		return err
	}
	there := make(chan error, 1)
	go func() {
		_, err := io.CopyN(peer, peer, message)
		there <- errors.Join(err, peer.Close())
	}()
	return errors.Join(exchange(ctx, c), <-there)
}

func overUDP(ctx context.Context) error {
	var listen net.ListenConfig
	server, err := listen.ListenPacket(ctx, "udp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer server.Close()
	return echoDatagram(ctx, server)
}

// echoDatagram is echoThrough for UDP.
func echoDatagram(ctx context.Context, server net.PacketConn) error {
	go func() {
		for buf := make([]byte, message); ; {
			n, from, err := server.ReadFrom(buf)
			if err != nil {
				return
			}
			_, _ = server.WriteTo(buf[:n], from)
		}
	}()
	var dial net.Dialer
	c, err := dial.DialContext(ctx, "udp", server.LocalAddr().String())
	if err != nil {
		return err
	}
	defer c.Close()
	return exchange(ctx, c)
}

// message is how much is sent and must come back, in bytes: more than a page, less than a datagram.
const message = 16 << 10

func exchange(ctx context.Context, c net.Conn) error {
	if until, ok := ctx.Deadline(); ok {
		if err := c.SetDeadline(until); err != nil {
			return err
		}
	}
	sent, got := bytes.Repeat([]byte("afloat\r\n"), message/8), make([]byte, message)
	if _, err := c.Write(sent); err != nil {
		return err
	}
	if _, err := io.ReadFull(c, got); err != nil {
		return err
	}
	if !bytes.Equal(got, sent) {
		return errors.New("the data received differs from the data sent")
	}
	return nil
}

// writeAndRead has what it wrote read from the disk, not from memory.
func writeAndRead(dir string) error {
	file, err := safefile.CreateTemp(dir, ".afloat-probe-")
	if err != nil {
		return err
	}
	defer safefile.Remove(file.Name())
	defer file.Close()
	wrote := make([]byte, 64<<10)
	_, _ = rand.Read(wrote) // it never fails
	if _, err := file.Write(wrote); err != nil {
		return err
	}
	if err := file.Sync(); err != nil {
		return err
	}
	_ = unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED) // not all can
	read := make([]byte, len(wrote))
	if _, err := file.ReadAt(read, 0); err != nil {
		return err
	}
	if !bytes.Equal(read, wrote) {
		return errors.New("the data read differs from the data written")
	}
	return nil
}
