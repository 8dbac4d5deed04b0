package server

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/auditlog"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/store"
)

// Each new head reaches every witness, also one that was out of reach at first,
// and what they have proves the trail.
func TestWitnessesGetTheHeads(t *testing.T) {
	t.Parallel()
	lines := make(chan string, 100)
	var failed atomic.Bool
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !failed.Swap(true) {
			http.Error(w, "not now", http.StatusBadGateway)
			return
		}
		line, _ := io.ReadAll(r.Body)
		lines <- string(line)
	}))
	defer web.Close()
	syslog, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer syslog.Close()
	file := filepath.Join(t.TempDir(), "heads")
	var to []auditlog.Witness
	for _, s := range []string{web.URL + "/x", "syslog:udp://" + syslog.LocalAddr().String(), "file:" + file} {
		w, err := auditlog.ParseWitness(s)
		if err != nil {
			t.Fatal(err)
		}
		to = append(to, w)
	}
	s := start(t, t.TempDir(), func(c *Config) { c.Witnesses = to })
	s.token(t, enrol.TokenOptions{})
	holds := func(line string) bool {
		h, err := audit.ParseHead(line)
		if err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		records, err := s.Audit(t.Context(), 0, 1000)
		return err == nil && h.Seq > 0 && h.Holds(records) == nil
	}
	if line := <-lines; !holds(line) {
		t.Errorf("the webhook got %q", line)
	}
	packet := make([]byte, 4096)
	if err := syslog.SetReadDeadline(time.Now().Add(20 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if n, _, err := syslog.ReadFrom(packet); err != nil || !holds(string(packet[:n])) {
		t.Errorf("syslog got %q, %v", packet[:n], err)
	}
	polltest.Until(t, "the file to have it", func() bool {
		data, err := os.ReadFile(file)
		return err == nil && strings.Contains(string(data), "\n") && holds(strings.Split(string(data), "\n")[0])
	})
	for _, bad := range []string{"", "file:relative", "ftp://x", "syslog:x", "https://", "x"} {
		if _, err := auditlog.ParseWitness(bad); err == nil {
			t.Errorf("%q was taken", bad)
		}
	}
}

// A trail whose last record was taken off on the disk goes on, and says so.
func TestTrailGoesOnAfterItsEndWasTaken(t *testing.T) {
	if testing.Short() {
		t.Skip("the store is given time to find what is gone")
	}
	s := start(t, t.TempDir(), nil)
	s.token(t, enrol.TokenOptions{})
	s.token(t, enrol.TokenOptions{})
	dir := s.dir
	s.stop()
	blocks, err := filepath.Glob(filepath.Join(dir, "jetstream", "jetstream", "*", "streams", "AFLOAT_AUDIT", "msgs", "*.blk"))
	if err != nil || len(blocks) != 1 {
		t.Fatal(blocks, err)
	}
	info, err := os.Stat(blocks[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(blocks[0], info.Size()-100); err != nil {
		t.Fatal(err)
	}
	s = start(t, dir, nil)
	s.token(t, enrol.TokenOptions{})
	if records, err := s.Audit(t.Context(), 0, 1000); !errors.Is(err, store.ErrLost) {
		t.Errorf("%d records are shown as the whole trail: %v", len(records), err)
	}
}
