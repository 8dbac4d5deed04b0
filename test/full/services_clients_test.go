package full

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/lab"
)

// The clients run in the test's process, with sockets in a container's network. No updater restarts them there.

// dialIn connects to a port on the loopback interface of a container.
func dialIn(ctx context.Context, h *lab.Host, network string, port int) (conn net.Conn, err error) {
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/root/run/lock/net", h.PID()))
	if err != nil {
		return nil, err
	}
	defer namespace.Close()
	var dialing sync.WaitGroup
	dialing.Go(func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		if err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err == nil {
			conn, err = (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, network, fmt.Sprint("127.0.0.1:", port))
		}
	})
	dialing.Wait()
	return conn, err
}

// ask sends the service's request, and compares the answer.
func (s realService) ask(ctx context.Context, h *lab.Host) error {
	conn, err := dialIn(ctx, h, s.network, s.port)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(15 * time.Second)) // every socket has deadlines
	if _, err := io.WriteString(conn, s.request); err != nil {
		return err
	}
	data := make([]byte, 512)
	n, err := conn.Read(data)
	var answer strings.Builder
	for _, b := range data[:n] {
		answer.WriteRune(rune(b))
	}
	if err == nil && !regexp.MustCompile(s.answer).MatchString(answer.String()) {
		return fmt.Errorf("it answers %.80q", answer.String())
	}
	return err
}

// allServe fails the test unless each service of a crowd is active, and answers its client.
func (f *fleet) allServe(h *lab.Host, c crowd) {
	f.Helper()
	var units []string
	var asking sync.WaitGroup
	for _, s := range c.services {
		if units = append(units, s.unit); s.port == 0 {
			continue
		}
		asking.Go(func() {
			var err error
			if !polltest.Within(time.Minute, time.Second, func() bool { err = s.ask(f.Context(), h); return err == nil }) {
				f.Errorf("%s on %s: %v", s.unit, h.Name, err)
			}
		})
	}
	asking.Wait()
	if down := f.script(h, "for unit in "+strings.Join(units, " ")+"; do systemctl is-active --quiet $unit || systemctl status $unit || true; done"); down != "" {
		f.Errorf("on %s:\n%s", h.Name, down)
	}
}

// probeEvery is the resolution of secondsDown.
const probeEvery = 100 * time.Millisecond

// secondsDown returns for how long each TCP port of a crowd has refused connections while do ran, and until all were back.
func (f *fleet) secondsDown(h *lab.Host, c crowd, do func()) map[string]float64 {
	var mu sync.Mutex
	seconds := map[string]float64{}
	ctx, stop := context.WithCancel(f.Context())
	var probing sync.WaitGroup
	defer probing.Wait()
	defer stop()
	for _, s := range c.services {
		if s.network != "tcp" {
			continue
		}
		probing.Go(func() {
			last := time.Now()
			for range wait.Poll(ctx, probeEvery) {
				conn, err := dialIn(f.Context(), h, "tcp", s.port)
				if err == nil {
					conn.Close()
				} else {
					mu.Lock()
					seconds[s.unit] += time.Since(last).Seconds()
					mu.Unlock()
				}
				last = time.Now()
			}
		})
	}
	do()
	f.allServe(h, c)
	return seconds
}

// failedRequests keeps nginx and HAProxy of the front crowd busy while do runs: with new connections, with
// kept-alive ones, and with downloads that take four seconds.
func (f *fleet) failedRequests(h *lab.Host, do func()) (failed, sent int64) {
	var failures, requests atomic.Int64
	ctx, stop := context.WithCancel(f.Context())
	defer stop()
	var load sync.WaitGroup
	for _, port := range []int{8000, 8081} {
		for _, kind := range []struct {
			method, path string
			every        time.Duration
			keptAlive    bool
		}{{http.MethodPost, "/", 20 * time.Millisecond, false}, {http.MethodGet, "/", 40 * time.Millisecond, true}, {http.MethodGet, "/slow", time.Second, false}} {
			transport := &http.Transport{DisableKeepAlives: !kind.keptAlive, DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) { return dialIn(ctx, h, network, port) }}
			f.Cleanup(transport.CloseIdleConnections)
			load.Go(func() {
				for range wait.Poll(ctx, kind.every) {
					load.Go(func() {
						requests.Add(1)
						if err := request(f.Context(), transport, kind.method, kind.path); err != nil && failures.Add(1) <= 3 {
							f.Logf("%s %s on port %d: %v", kind.method, kind.path, port, err)
						}
					})
				}
			})
		}
	}
	time.Sleep(2 * time.Second) // so that downloads are under way
	do()
	stop()
	load.Wait()
	return failures.Load(), requests.Load()
}

func request(ctx context.Context, transport *http.Transport, method, path string) error {
	req, err := http.NewRequestWithContext(ctx, method, "http://localhost"+path, nil)
	if err != nil {
		return err
	}
	response, err := (&http.Client{Transport: transport, Timeout: 30 * time.Second}).Do(req)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if _, err = io.Copy(io.Discard, response.Body); err == nil && response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", response.StatusCode)
	}
	return err
}
