package probe

import (
	"errors"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestBusiest(t *testing.T) {
	const symbols = `ffffffff81000000 T _stext
ffffffff81000100 t tcp_ack
ffffffff81000200 T tcp_sendmsg
ffffffff81000280 d some_data
ffffffff81000300 T idle
ffffffffc0000100 t ext4_sync	[ext4]
ffffffffc0000080 t ext4_first	[ext4]
`
	at := func(n int, addr uint64) []uint64 { return slices.Repeat([]uint64{addr}, n) }
	got, err := busiest(slices.Concat(at(30, 0xffffffffc0000110), at(50, 0xffffffff81000290), at(20, 0xffffffff81000200), at(2, 0xffffffff81000100), at(6, 0xffffffffc0000099), at(9, 1)), strings.NewReader(symbols), 1000)
	want := []wire.Busy{{Function: "tcp_sendmsg", Share: 70}, {Function: "ext4_sync", Share: 30}, {Function: "ext4_first", Share: 6}}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
	if got, err := busiest(at(9, 0xffffffff81000290), strings.NewReader("0000000000000000 T _stext\n0000000000000000 t tcp_ack\n"), 9); err != nil || len(got) != 0 {
		t.Errorf("without addresses: %v, %v", got, err)
	}
}

// TestBusy keeps the kernel busy with one thing.
func TestBusy(t *testing.T) {
	if testing.Short() {
		t.Skip("watches the kernel for ten seconds")
	}
	zero, err := os.Open("/dev/zero")
	if err != nil {
		t.Fatal(err)
	}
	defer zero.Close()
	done := make(chan struct{})
	for range 4 * runtime.NumCPU() { // others may use this machine too
		go func() {
			buf := make([]byte, 1<<20)
			for {
				select {
				case <-done:
					return
				default:
					_, _ = zero.Read(buf)
				}
			}
		}()
	}
	got, err := (&Host{}).Busy(t.Context())
	close(done)
	if errors.Is(err, unix.EACCES) || errors.Is(err, unix.EPERM) || errors.Is(err, unix.ENOENT) {
		t.Skipf("the kernel lets nobody watch it: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Log(got)
	if !slices.ContainsFunc(got, func(b wire.Busy) bool {
		return strings.Contains(b.Function, "clear_user") || strings.HasPrefix(b.Function, "rep_stos") || strings.Contains(b.Function, "zero")
	}) {
		t.Errorf("programs read zeros all the time, and busy are %v", got)
	}
}
