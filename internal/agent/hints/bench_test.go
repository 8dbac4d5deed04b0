package hints

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/cputest"
	"github.com/afloat-project/afloat/internal/host/logs"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/software"
)

// busyHost has one large log, and a clock that moves as the log grows.
type busyHost struct {
	log  software.Log
	line func(text []byte, at time.Time, client int, fails bool) []byte
	file *os.File
	now  time.Time
}

func (h *busyHost) Logs() ([]logs.Source, error) {
	return []logs.Source{{Log: h.log, Unit: "busy.service"}}, nil
}

func (h *busyHost) LogReader() logs.Reader {
	return logs.Reader{Now: func() time.Time { return h.now }, Run: func(context.Context, ...string) (string, bool, error) { return "", false, nil }}
}

func (*busyHost) PlanOf(converge.InstalledSet) *converge.Plan { return nil }

func (*busyHost) HintSuspects(context.Context, []converge.InstalledSet, signals.Subject, []string) []update.Suspect {
	return []update.Suspect{{Source: "busy"}}
}

// grow adds 10,000 lines a second, of 2,000 paths or users. If the host is broken, a fifth of those fail.
func (h *busyHost) grow(b *testing.B, d time.Duration, broken bool) {
	var text []byte
	for range int(d.Seconds()) {
		h.now, text = h.now.Add(time.Second), text[:0]
		for i := range 10_000 {
			client := i * 7919 % 2000
			text = h.line(text, h.now, client, broken && client%5 == 0)
		}
		if _, err := h.file.Write(text); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkLargeLog measures what a log of 5 GB adds to a run with a watch of 10 minutes. The file's first part is a hole.
func BenchmarkLargeLog(b *testing.B) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	for name, h := range map[string]*busyHost{
		"requests": {log: software.Log{Format: software.NginxAccess, Sites: []string{"a.test", "b.test"},
			Layout: `$remote_addr - $remote_user [$time_local] "$request" $status $body_bytes_sent "$http_referer" "$http_user_agent"`},
			line: func(text []byte, at time.Time, n int, fails bool) []byte {
				text = at.AppendFormat(append(text, "192.0.2.1 - - ["...), "02/Jan/2006:15:04:05 -0700")
				return fmt.Appendf(text, `] "GET /shop/%c%c%c?id=%d HTTP/1.1" %d 5120 "-" "Mozilla/5.0 (X11; Linux x86_64)"`+"\n",
					'a'+n%26, 'a'+n/26%26, 'a'+n/676, n, map[bool]int{false: 200, true: 500}[fails])
			}},
		"logins": {log: software.Log{Format: software.DovecotLogins},
			line: func(text []byte, at time.Time, n int, fails bool) []byte {
				result := map[bool]string{false: "Login", true: "Disconnected: Connection closed (auth failed, 1 attempts in 2 secs)"}[fails]
				return fmt.Appendf(at.AppendFormat(text, time.Stamp), " imap-login: Info: %s: user=<u%d>, method=PLAIN, rip=192.0.2.1, lip=192.0.2.2, TLS\n", result, n)
			}},
	} {
		b.Run(name, func(b *testing.B) {
			seconds, megabytes := h.measure(b)
			fmt.Printf("bench large_log_%[1]s_cpu %.2[2]f s\nbench large_log_%[1]s_memory %.1[3]f MB\n", name, seconds, megabytes)
			if seconds > 2 || megabytes > 20 {
				b.Error("the limits are 2 s and 20 MB")
			}
		})
	}
}

func (h *busyHost) measure(b *testing.B) (seconds, megabytes float64) {
	must := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	k := Keeper{Dir: b.TempDir(), Host: h, Updates: h}
	h.log.File, h.now = filepath.Join(k.Dir, "log"), time.Now()
	var err error
	h.file, err = os.OpenFile(h.log.File, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	must(err)
	defer h.file.Close()
	must(h.file.Truncate(5 << 30))
	h.grow(b, 4*time.Minute, false)

	// The heap keeps the pages that a step has touched, so its growth is that step's peak.
	step := func(f func() error) {
		var before, after runtime.MemStats
		debug.FreeOSMemory()
		runtime.ReadMemStats(&before)
		began := cputest.Used(b)
		must(f())
		seconds += (cputest.Used(b) - began).Seconds()
		runtime.ReadMemStats(&after)
		megabytes = max(megabytes, (float64(after.HeapSys-after.HeapReleased)-float64(before.HeapSys-before.HeapReleased))/1e6)
	}
	var j converge.Journal
	var l Ledger
	step(func() error { return k.Prepare(b.Context(), &j) })
	j.Update, j.Installed = &converge.Update{Nonce: "n", Step: converge.StepWatch}, []converge.InstalledSet{{Nonce: "n"}}
	for ended := h.now; ; {
		step(func() error {
			l, err = k.Look(b.Context(), Look{Journal: &j})
			return err
		})
		left := 10*time.Minute - h.now.Sub(ended)
		if left <= 0 {
			break
		}
		h.grow(b, min(left, l.Pause(h.now)), true)
	}
	if len(l.Hints) == 0 {
		b.Error("the samples have missed the failures")
	}
	return seconds, megabytes
}
