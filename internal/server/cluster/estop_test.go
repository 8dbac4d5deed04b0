package cluster

import (
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// A stop lasts also when the disk is full.
func TestStopOnAFullDisk(t *testing.T) {
	path := t.TempDir()
	if err := unix.Mount("tmpfs", path, "tmpfs", 0, "size=1m"); err != nil {
		t.Skipf("mount a small disk: %v", err)
	}
	defer func() { _ = unix.Unmount(path, unix.MNT_DETACH) }() // it is gone with the machine
	dir, err := os.OpenRoot(path)
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	b := Open(dir)
	if err := dir.WriteFile("full", make([]byte, 2<<20), 0o600); err == nil {
		t.Fatal("the disk is not full")
	}
	b.Set(&plan.Stop{By: "root", Reason: "drill"}, nil, audit.Actor{}, "drill")
	if err := b.save(); err != nil {
		t.Error(err)
	}
	if stop := Open(dir).Stopped(); stop == nil || stop.Reason != "drill" {
		t.Errorf("after a restart: %v", stop)
	}
}

type publishFunc func(subject string)

func (f publishFunc) Publish(subject string, _ []byte) error { f(subject); return nil }

// Ten thousand hosts are told of a stop within HaltWithin, and not all at once. The result comes in time even if a host is offline.
func TestWakeTenThousand(t *testing.T) {
	const hosts = 10_000
	synctest.Test(t, func(t *testing.T) {
		b := &EmergencyStop{told: map[fleet.HostID]toldHost{}, asked: map[fleet.HostID]request{}}
		online := map[string]fleet.HostID{}
		for n := range hosts {
			id := fleet.HostID(fmt.Sprint("h", n))
			b.Note("", wire.Desired{Host: id})
			online[wire.NudgeSubject(id)] = id
		}
		b.Expect("offline", "offline")
		clear(b.asked)
		began := time.Now()
		var asked []time.Duration
		h := b.wake(t.Context(), publishFunc(func(subject string) {
			if id, ok := online[subject]; ok {
				b.Arrived(id)
				b.Halted(id)
				asked = append(asked, time.Since(began))
			}
		}))
		if took := time.Since(began); h.Told != hosts || h.Of != hosts+1 || len(asked) != hosts || took > HaltWithin {
			t.Fatalf("%+v after %s and %d requests", h, took, len(asked))
		}
		if half := asked[hosts/2]; half < WakeOver/4 {
			t.Errorf("half of the hosts asked within %s", half)
		}
	})
}

// A host may ask between the stop and the first nudge.
func TestStopCountsHostsThatWereAlreadyAsking(t *testing.T) {
	dir, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	b := Open(dir)
	b.Note("web-1", wire.Desired{Host: "early"})
	b.Note("web-2", wire.Desired{Host: "woken"})
	b.Set(&plan.Stop{By: "root"}, nil, audit.Actor{}, "drill")
	b.Arrived("early")
	b.Halted("early")
	if h := b.wake(t.Context(), publishFunc(func(string) { b.Arrived("woken"); b.Halted("woken") })); h.Told != 2 || h.Of != 2 {
		t.Errorf("%d of %d hosts were notified, want 2 of 2", h.Told, h.Of)
	}
}
