package probe

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	// busyFor is how long the kernel is watched, and busyEvery how often each processor is
	// asked what it does: in step with nothing else.
	busyFor   = 10 * time.Second
	busyEvery = 10101 * time.Microsecond
	// busyLeast is the share of the processors' time, in thousandths, below which a function is not named.
	busyLeast = 5
	// busyPages hold all answers of one processor.
	busyPages = 8
)

// Busy are the functions of the kernel that take up the most of the processors' time, the busiest first.
// Debian's kernels allow the sampling only with CAP_SYS_ADMIN (perf_event_paranoid=3). The agent's
// service does not have that, so it then has `PROGRAM busy` run outside its sandbox.
func (h *Host) Busy(ctx context.Context) ([]wire.Busy, error) {
	busy, err := SampleKernel(ctx)
	if !errors.Is(err, os.ErrPermission) || h.Bare || h.Program == "" {
		return busy, err
	}
	ctx, cancel := context.WithTimeout(ctx, busyFor+answersWithin)
	defer cancel()
	out, err := h.Run(ctx, h.Program, "busy")
	if err == nil {
		err = json.Unmarshal([]byte(out), &busy)
	}
	if err != nil {
		return nil, fmt.Errorf("sample the kernel outside the agent's sandbox: %w", err)
	}
	return busy, nil
}

// SampleKernel finds the busiest functions with the rights of this process.
func SampleKernel(ctx context.Context) ([]wire.Busy, error) {
	var watched []watch
	defer func() {
		for _, w := range watched {
			w.close()
		}
	}()
	for cpu := range runtime.NumCPU() {
		w, err := watchCPU(cpu)
		if err != nil {
			return nil, fmt.Errorf("sample CPU %d: %w", cpu, err)
		}
		watched = append(watched, w)
	}
	over := time.NewTimer(busyFor)
	defer over.Stop()
	select {
	case <-over.C:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var at []uint64
	for _, w := range watched {
		at = append(at, w.addresses()...)
	}
	symbols, err := safefile.Open("/proc/kallsyms")
	if err != nil {
		return nil, err
	}
	defer symbols.Close()
	all := len(watched) * int(busyFor/busyEvery)
	return busiest(at, symbols, all)
}

// watch has the kernel note what a processor does.
type watch struct {
	fd   int
	ring []byte
}

func watchCPU(cpu int) (watch, error) {
	attr := unix.PerfEventAttr{Type: unix.PERF_TYPE_SOFTWARE, Config: unix.PERF_COUNT_SW_CPU_CLOCK, Sample: uint64(busyEvery),
		Sample_type: unix.PERF_SAMPLE_IP, Bits: unix.PerfBitExcludeUser | unix.PerfBitExcludeIdle | unix.PerfBitExcludeHv}
	attr.Size = uint32(binary.Size(attr))
	fd, err := unix.PerfEventOpen(&attr, -1, cpu, -1, unix.PERF_FLAG_FD_CLOEXEC)
	if err != nil {
		return watch{}, err
	}
	ring, err := unix.Mmap(fd, 0, (1+busyPages)*os.Getpagesize(), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return watch{}, errors.Join(err, unix.Close(fd))
	}
	return watch{fd, ring}, nil
}

func (w watch) close() { _, _ = unix.Munmap(w.ring), unix.Close(w.fd) } // nothing can be done about it

// headAt is where the kernel says how much it has written, in the ring's first page.
const headAt = 1024

// addresses are those of the code that ran when the processor was asked.
func (w watch) addresses() (at []uint64) {
	// Sampling goes on, because Debian's SELinux policy denies the ioctl that stops it. The kernel only appends.
	data := w.ring[os.Getpagesize():]
	written := min(binary.NativeEndian.Uint64(w.ring[headAt:]), uint64(len(data)))
	for data = data[:written]; len(data) >= 8; { // type, misc, size: then the address
		kind, size := binary.NativeEndian.Uint32(data), int(binary.NativeEndian.Uint16(data[6:]))
		if size < 8 || size > len(data) {
			break
		}
		if kind == unix.PERF_RECORD_SAMPLE && size >= 16 {
			at = append(at, binary.NativeEndian.Uint64(data[8:]))
		}
		data = data[size:]
	}
	return at
}

// busiest names the functions in which the addresses lie, by the kernel's list of symbols. all is how
// many there would be if the processors had been in the kernel the whole time.
func busiest(at []uint64, symbols io.Reader, all int) ([]wire.Busy, error) {
	slices.Sort(at)
	// Of each address the closest function before it that lies behind the address before.
	type symbol struct {
		at   uint64
		name string
	}
	closest := make([]symbol, len(at))
	for lines := bufio.NewScanner(symbols); ; {
		if !lines.Scan() {
			if err := lines.Err(); err != nil {
				return nil, fmt.Errorf("read the kernel's symbols: %w", err)
			}
			break
		}
		f := bytes.Fields(lines.Bytes())
		if len(f) < 3 || !bytes.ContainsAny(f[1], "tTwW") {
			continue
		}
		addr, err := strconv.ParseUint(string(f[0]), 16, 64)
		if i, _ := slices.BinarySearch(at, addr); err == nil && i < len(at) && addr > closest[i].at {
			closest[i] = symbol{addr, string(f[2])}
		}
	}
	times := map[string]int{}
	var last symbol
	for _, s := range closest {
		if s.at > last.at {
			last = s
		}
		if last.name != "" {
			times[last.name]++
		}
	}
	var out []wire.Busy
	for name, n := range times {
		if share := n * 1000 / max(all, 1); share >= busyLeast {
			out = append(out, wire.Busy{Function: name, Share: min(share, 1000)})
		}
	}
	ordering.Sort(out, func(a, b wire.Busy) int {
		return cmp.Or(cmp.Compare(b.Share, a.Share), cmp.Compare(a.Function, b.Function))
	})
	return out[:min(len(out), wire.MaxBusy)], nil
}
