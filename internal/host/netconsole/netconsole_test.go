package netconsole

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/host/crash"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

var secret = []byte("a server's secret")

// panicked is what a kernel sends that dies, as 6.1 writes it.
var panicked = []string{
	"Kernel panic - not syncing: somebody reads the version", "CPU: 0 PID: 312 Comm: cat Tainted: G           OE K", "Call Trace:", " <TASK>",
	" dump_stack_lvl+0x44/0x5c", " panic+0x118/0x2f4", " version_proc_show+0x12/0x30 [panics]", " seq_read_iter+0x123/0x480", "Kernel Offset: 0xee00000", "---[ end Kernel panic - not syncing ]---",
}

type heard struct {
	mu  sync.Mutex
	all []string
}

func (h *heard) add(id fleet.HostID, f crash.Fault) {
	h.mu.Lock()
	defer h.mu.Unlock()
	first, _, _ := strings.Cut(f.Text, "\n")
	h.all = append(h.all, string(id)+" "+first)
}

// listen runs a receiver on a real socket.
func listen(t testing.TB, r *Receiver) netip.AddrPort {
	t.Helper()
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- r.Run(ctx, conn) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
		conn.Close()
	})
	return conn.LocalAddr().(*net.UDPAddr).AddrPort()
}

// kernel is a sender with its own port, as each host has.
func kernel(t testing.TB, to netip.AddrPort) func(format string, args ...any) {
	t.Helper()
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return func(format string, args ...any) {
		if _, err := fmt.Fprintf(c, format, args...); err != nil {
			t.Error(err)
		}
	}
}

// TestLastWords: two hosts die at the same time, one with its release before each line. A stranger, who has
// heard a host greet but cannot sign, and a program of a third host say nothing that counts.
func TestLastWords(t *testing.T) {
	var got heard
	r := &Receiver{Secret: secret, Heard: got.add}
	to := listen(t, r)
	one, two, three, stranger := kernel(t, to), kernel(t, to), kernel(t, to), kernel(t, to)
	one("4,1,1,-;%s\n", Hello(secret, "h1"))
	two("6.12.0,4,1,1,-;%s\n host=h2\n", Hello(secret, "h2"))
	three("4,1,1,-;%s\n", Hello(secret, "h3"))
	stranger("4,1,1,-;%s\n", strings.Replace(Hello(secret, "h1"), "h1", "h4", 1))
	for i, line := range panicked {
		one("0,%d,%d,-;%s\n", i+2, i*10, line)
		two("6.12.0,0,%d,%d,-,ncfrag=0/%d;%s\n", i+2, i*10, len(line), line)
		three("8,%d,%d,-;%s\n", i+2, i*10, line) // facility 1: a program
		stranger("0,%d,%d,-;%s\n", i+2, i*10, line)
	}
	stranger("%s", strings.Repeat("x", 60000))
	stranger("")
	var all []string
	polltest.Eventually(func() bool {
		got.mu.Lock()
		defer got.mu.Unlock()
		all = slices.Sorted(slices.Values(got.all))
		return len(all) >= 2
	})
	if want := []string{"h1 " + panicked[0], "h2 " + panicked[0]}; !slices.Equal(all, want) {
		t.Fatalf("heard %q, want %q", all, want)
	}
	if r.Unknown.Load() == 0 || r.Lost.Load() != 0 {
		t.Errorf("%d datagrams of strangers, %d lines lost", r.Unknown.Load(), r.Lost.Load())
	}
}

func FuzzReceiver(f *testing.F) {
	f.Add([]byte("4,1,1,-;" + Hello(secret, "h1") + "\n"))
	f.Add([]byte("6.1.0,0,2,1,-,ncfrag=3/9;Kernel panic - not syncing: x\n a=b\n"))
	f.Fuzz(func(_ *testing.T, data []byte) {
		r := Receiver{Secret: secret, Heard: func(fleet.HostID, crash.Fault) {}, speakers: map[netip.AddrPort]*speaker{}, places: map[fleet.HostID][]netip.AddrPort{}}
		from := netip.MustParseAddrPort("192.0.2.1:6665")
		r.admit(from, "h1", time.Now())
		r.take(from, data, time.Now())
		r.take(netip.AddrPort{}, data, time.Now())
		r.Read = func(fleet.HostID, crash.Line) {}
		r.take(from, data, time.Now())
		r.take(netip.AddrPort{}, data, time.Now())
	})
}

// BenchmarkReceiver is what one core takes of a thousand hosts that all talk at once.
func BenchmarkReceiver(b *testing.B) {
	r := Receiver{Secret: secret, Heard: func(fleet.HostID, crash.Fault) {}, speakers: map[netip.AddrPort]*speaker{}, places: map[fleet.HostID][]netip.AddrPort{}}
	var from []netip.AddrPort
	for i := range 1000 {
		from = append(from, netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 6665))
		r.admit(from[i], fleet.HostID(fmt.Sprint("h", i)), time.Now())
	}
	now := time.Now()
	for i := range b.N {
		r.take(from[i%1000], fmt.Appendf(nil, "6,%d,5085627,-;eth0: link is up at 10 Gbit/s, full duplex\n", i/1000+1), now)
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "lines/s")
}

// TestSender sets up a folder as the kernel shows itself there.
func TestSender(t *testing.T) {
	root := t.TempDir()
	put := func(name, text string) {
		t.Helper()
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	s := Sender{Root: root, Run: func(context.Context, string, ...string) (string, error) { return "", nil }}
	device, local, err := s.way(netip.MustParseAddrPort("203.0.113.9:7466"))
	if err != nil {
		t.Skipf("this machine has no network: %v", err)
	}
	for _, name := range []string{"dev_name", "local_ip", "remote_ip", "remote_port", "remote_mac", "extended", "enabled"} {
		put(targets+"/afloat/"+name, "")
	}
	put("proc/sys/kernel/printk", "4\t4\t1\t7\n")
	put("dev/kmsg", "")
	put("proc/net/route", "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\n"+device+"\t00000000\t010200C0\t0003\t0\t0\t0\t00000000\n")
	put("proc/net/arp", "IP address HW type Flags HW address Mask Device\n192.0.2.1 0x1 0x2 52:54:00:12:34:56 * "+device+"\n")
	if err := s.Send(t.Context(), Target{netip.MustParseAddrPort("203.0.113.9:7466"), "hello"}); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		targets + "/afloat/remote_mac": "52:54:00:12:34:56\n", targets + "/afloat/enabled": "1\n", targets + "/afloat/local_ip": local.String() + "\n",
		"proc/sys/kernel/printk": "5\n", "dev/kmsg": "<4>hello\n",
	} {
		if got, err := os.ReadFile(filepath.Join(root, name)); string(got) != want || err != nil {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	put("proc/net/arp", "")
	if err := s.Send(t.Context(), Target{netip.MustParseAddrPort("203.0.113.9:7466"), "hello"}); err == nil || !strings.Contains(err.Error(), "MAC address of 192.0.2.1") {
		t.Errorf("without a neighbour: %v", err)
	}
}

// TestOneHostTakesNoRoomOfOthers: whoever has its greeting may send it from anywhere.
func TestOneHostTakesNoRoomOfOthers(t *testing.T) {
	r := Receiver{speakers: map[netip.AddrPort]*speaker{}, places: map[fleet.HostID][]netip.AddrPort{}}
	at := func(port int) netip.AddrPort {
		return netip.AddrPortFrom(netip.MustParseAddr("192.0.2.1"), uint16(port))
	}
	r.admit(at(1), "quiet", time.Unix(1, 0))
	for i := range 1000 {
		r.admit(at(2+i), "loud", time.Unix(int64(2+i), 0))
	}
	if r.speakers[at(1)] == nil || len(r.speakers) != 1+maxOfHost || r.speakers[at(1001)] == nil {
		t.Errorf("%d places are heard; the quiet host is %v", len(r.speakers), r.speakers[at(1)])
	}
	r.admit(at(1), "loud", time.Unix(2000, 0)) // the address went to another host
	if len(r.speakers) != maxOfHost || len(r.places) != 1 || len(r.places["loud"]) != maxOfHost {
		t.Errorf("after an address has moved: %d places, %v", len(r.speakers), r.places)
	}
}

// TestGreetingSaidAgain: whoever reads a host's log can say its greeting, but not from a port of root's.
func TestGreetingSaidAgain(t *testing.T) {
	r := Receiver{speakers: map[netip.AddrPort]*speaker{}, places: map[fleet.HostID][]netip.AddrPort{}}
	user, kernel, other := netip.MustParseAddrPort("192.0.2.1:40000"), netip.MustParseAddrPort("192.0.2.1:612"), netip.MustParseAddrPort("192.0.2.9:40001")
	for i, tt := range []struct {
		from  netip.AddrPort
		heard []netip.AddrPort
	}{{user, []netip.AddrPort{user}}, {kernel, []netip.AddrPort{kernel}}, {user, []netip.AddrPort{kernel}}, {other, []netip.AddrPort{kernel}}} {
		r.admit(tt.from, "h1", time.Unix(int64(i), 0))
		if got := r.places["h1"]; !slices.Equal(got, tt.heard) || len(r.speakers) != len(got) {
			t.Errorf("after a greeting from %s: %v, want %v", tt.from, got, tt.heard)
		}
	}
}
