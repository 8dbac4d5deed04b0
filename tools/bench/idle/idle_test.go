package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/update"
)

func TestParseUsage(t *testing.T) {
	got, err := parseUsage("7 (a) b) S 1 7 7 0 -1 0 1 2 3 4 10 9 494 31 20 0", "900 50 30 1 0 5 0\n")
	page := float64(os.Getpagesize())
	if want := (usage{children: 5250 * time.Millisecond, resident: 50 * page, anonymous: 20 * page}); err != nil || got != want {
		t.Errorf("usage is %+v, want %+v (%v)", got, want, err)
	}
	for _, stat := range []string{"", "7 (a) Z 1 7 7 0 -1 0 1 2 3 4 10 9 494 31", "7 (a) S 1 7 7 0 -1 0 1 2 3 4 10 9 x 31"} {
		if _, err := parseUsage(stat, "900 50 30"); err == nil {
			t.Errorf("%q was accepted", stat)
		}
	}
}

func TestRunningChildCounts(t *testing.T) {
	before, err := usageOf(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	child := exec.Command("sh", "-c", "i=0; while [ $i -lt 30000 ]; do i=$((i+1)); done; echo; read line") // longer than a scheduler tick
	in, errIn := child.StdinPipe()
	out, errOut := child.StdoutPipe()
	if errIn != nil || errOut != nil || child.Start() != nil {
		t.Fatal("cannot start a child")
	}
	defer func() { _, _ = in.Close(), child.Wait() }() // read fails at the end of its input
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	if after, err := usageOf(os.Getpid()); err != nil || after.children <= before.children {
		t.Errorf("the children's time went from %s to %s (%v)", before.children, after.children, err)
	}
}

func TestFiguresChargeChildrenAndTheListing(t *testing.T) {
	const ms = time.Millisecond
	r := result{
		period:   2 * time.Minute,
		start:    series{{resident: 90e6}, {children: time.Duration(update.ListInterval.Minutes()) * 5 * ms}},
		agent:    series{{own: 100 * ms, resident: 10e6}, {own: 110 * ms, children: 20 * ms, resident: 20e6}},
		exporter: series{{own: 20 * ms, resident: 20e6}, {own: 100 * ms, resident: 20e6}},
	}
	for _, want := range []string{"idle_cpu 20.00 ms/min", "idle_cpu_ratio 0.50 ratio", "idle_rss_ratio 0.75 ratio", "idle_listing_peak_mb 90.00 MB"} {
		if !strings.Contains(r.String(), "bench "+want+"\n") {
			t.Errorf("no figure %q in:\n%s", want, r)
		}
	}
}

func TestMemoryLimit(t *testing.T) {
	within := result{start: series{{anonymous: 90e6}}, agent: series{{anonymous: 11e6, resident: 30e6}, {anonymous: 13e6}}}
	if err := within.checkMemory(); err != nil {
		t.Errorf("a mean of 12 MB was refused: %v", err)
	}
	above := result{agent: series{{anonymous: 12.1e6}}}
	if err := above.checkMemory(); err == nil || !strings.Contains(err.Error(), "12.1 MB") {
		t.Errorf("12.1 MB gave the error %v", err)
	}
}
