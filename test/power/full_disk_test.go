package power

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/reason"
)

// TestFullDisk fills the disk of a server at work, and clears it again. "make power" does that
// once for every ten power cuts, and runs a control.
func TestFullDisk(t *testing.T) {
	if _, err := os.Stat("/dev/fuse"); err != nil || os.Getuid() != 0 {
		t.Skip("only root can mount a disk, and only with /dev/fuse")
	}
	if testing.Short() {
		t.Skip("fills a server's disk")
	}
	program, err := exec.LookPath("afloat")
	check(t, err)
	fills := 1
	if cuts, err := strconv.Atoi(os.Getenv("AFLOAT_POWER")); err == nil {
		fills = max(1, cuts/10)
		t.Run("a server that does not reopen its store stays held", func(t *testing.T) {
			x := startFilling(t, changed(t, "server/storage.go", "reopenAfter = 3", "reopenAfter = -1"))
			x.fillAndClear(t)
			if x.server.runs(20*time.Second) == nil {
				t.Error("the server works: the full disk has not reached its store")
			}
		})
		t.Run("a server whose store does not close restarts itself", func(t *testing.T) {
			x := startFilling(t, changed(t, "server/server.go", "s.topology.End()\n}", "select {}\n}"))
			x.fillAndClear(t)
			check(t, x.server.runs(2*startLimit))
			x.checkRecovered(t)
		})
	}
	x, lost := startFilling(t, program), 0
	for range fills {
		x.fillAndClear(t)
		check(t, x.server.runs(2*startLimit)) // fails if the process has ended
		lost += x.checkRecovered(t)
	}
	fmt.Printf("power: full disks=%d lost=%d\n", fills, lost)
}

// filling is a server whose disk is filled again and again.
type filling struct {
	load   *Load
	server *Server
	https  string
}

func startFilling(t *testing.T, program string) *filling {
	t.Helper()
	x, disk := &filling{load: newLoad(t), https: address(t)}, newDisk(formatted(t))
	x.load.ledger.on(disk)
	x.server = start(t, program, disk, "--listen", x.https, "--listen-nats", address(t))
	check(t, x.server.runs(startLimit))
	x.load.agents(x.server, 2)
	return x
}

// fillAndClear takes all free space at a random moment of the load, checks the server, and gives the space back.
func (x *filling) fillAndClear(t *testing.T) {
	t.Helper()
	first := &person{Load: x.load, on: x.server}
	first.tidy()
	check(t, first.failed)
	var working sync.WaitGroup
	for _, work := range []func(*person){(*person).hosts, (*person).hosts, (*person).keys, (*person).rollouts} {
		working.Go(func() {
			for p := (&person{Load: x.load, on: x.server}); p.failed == nil; {
				work(p)
			}
		})
	}
	time.Sleep(rand.N(2 * time.Second))
	filler, err := os.Create(filepath.Join(x.server.state, "filler"))
	check(t, err)
	stop := keepFull(filler)
	defer func() { check(t, errors.Join(stop(), filler.Close(), os.Remove(filler.Name()))) }()
	working.Wait()
	x.checkFull(t)
}

// keepFull grows a file into all space that is or becomes free, as a runaway log does.
func keepFull(f *os.File) (stop func() error) {
	done, failed := make(chan struct{}), make(chan error, 1)
	go func() {
		var size int64
		for step := int64(diskSize); ; {
			switch err := unix.Fallocate(int(f.Fd()), 0, size, step); {
			case err == nil:
				size += step
			case !errors.Is(err, unix.ENOSPC) && !errors.Is(err, unix.EINTR):
				failed <- err
				return
			case step > block:
				step /= 2
			default:
				select {
				case <-done:
					failed <- nil
					return
				case <-time.After(5 * time.Millisecond):
				}
			}
		}
	}()
	return func() error { close(done); return <-failed }
}

var writesFailing = regexp.MustCompile(`(?m)^afloat_writes_failing [1-9]`)

// checkFull checks that the server shows a full disk, refuses changes, and still stops the fleet.
func (x *filling) checkFull(t *testing.T) {
	t.Helper()
	s := x.server
	polltest.Until(t, "the store to meet the full disk", func() bool {
		var status api.Status
		return s.get(api.PathStatus, &status) == nil && status.Held != "" && len(status.WriteFailures) > 0
	})
	var overview api.Overview
	check(t, s.get(api.PathNow, &overview))
	if !slices.ContainsFunc(overview.Needs, func(a api.Alert) bool { return a.Code == string(reason.ServerHeld) }) {
		t.Errorf("status lists only %+v", overview.Needs)
	}
	if code, body := x.fetch(t, "/healthz"); code != http.StatusServiceUnavailable {
		t.Errorf("/healthz: %d %s", code, body)
	}
	if _, body := x.fetch(t, "/metrics"); !writesFailing.MatchString(body) {
		t.Errorf("the metrics show no failing write:\n%s", body)
	}
	err := s.post(api.PathAccess, api.CreateKeyRequest{Name: "refused", Role: "viewer"}, nil)
	if err == nil || !strings.Contains(err.Error(), "cannot be recorded") {
		t.Errorf("a new key on a full disk: %v", err)
	}
	p, name := &person{Load: x.load, on: s}, x.load.name("full")
	p.post(api.PathStop, api.StopRequest{Reason: name}, nil, p.ledger.about(isStopped)...)
	check(t, p.failed)
	p.knows(name+isStopped, "fleet.stop "+name, func(s *Seen) bool { return strings.HasSuffix(s.Stopped, name) })
}

// checkRecovered returns how many acknowledged changes the server has lost, or has made without a record.
func (x *filling) checkRecovered(t *testing.T) int {
	t.Helper()
	x.load.ledger.on(x.server.disk)
	var lost []string
	polltest.Eventually(func() bool {
		seen, err := x.server.look()
		if err != nil {
			lost = []string{err.Error()}
			return false
		}
		lost = append(seen.lacks(x.load.ledger.at(x.server.disk.told())), seen.unrecorded()...)
		return len(lost) == 0
	})
	if len(lost) > 0 {
		t.Errorf("lost: %s", strings.Join(lost, "; "))
	}
	polltest.Until(t, "a healthy server with its hosts", func() bool {
		var status api.Status
		code, _ := x.fetch(t, "/healthz")
		return x.server.get(api.PathStatus, &status) == nil && status.Connected >= 2 && code == http.StatusOK
	})
	return len(lost)
}

// unrecorded returns the changes that have taken effect without an audit record, acknowledged or not.
func (seen *Seen) unrecorded() (out []string) {
	need := func(entry string) {
		if !seen.Trail[entry] {
			out = append(out, "audit of "+entry)
		}
	}
	for id := range seen.Tokens {
		need("token.create " + id)
	}
	for id, state := range seen.Access {
		need("access.create " + id)
		if state == "revoked" {
			need("access.revoke " + id)
		}
	}
	for digest := range seen.Bundles {
		need("bundle.add " + string(digest))
	}
	for id, h := range seen.Hosts {
		if h.Labels["rack"] != "" {
			need("host.label " + string(id))
		}
	}
	return out
}

// fetch gets a page that needs no key.
func (x *filling) fetch(t *testing.T, path string) (code int, body string) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	resp, err := client.Get("https://" + x.https + path)
	check(t, err)
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	check(t, err)
	return resp.StatusCode, string(data)
}
