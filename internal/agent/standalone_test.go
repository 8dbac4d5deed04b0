package agent_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// packagedHost has no server, and a directory that packages install bundles in.
type packagedHost struct {
	*testHost
	path string
}

func packaged(t *testing.T) packagedHost {
	h := packagedHost{unjoined(t), filepath.Join(t.TempDir(), bundle.PackagedName(agenttest.DefaultID().Release))}
	h.stop = func() {}
	t.Cleanup(func() { h.stop() })
	return h
}

func (h packagedHost) sync() error {
	_, err := agent.NewLocal(h.options()).SyncPackaged(h.t.Context(), h.path, nil)
	return err
}

func (h packagedHost) install(name string) error {
	must(h.t, os.WriteFile(h.path, h.bundle(agenttest.Module{Name: name}), 0o644))
	return h.sync()
}

// boot ends the running boot with end, starts the service, and waits until it has noticed the new boot.
func (h packagedHost) boot(end func() error) {
	h.t.Helper()
	h.stop()
	must(h.t, end())
	ctx, cancel := context.WithCancel(context.Background())
	var run sync.WaitGroup
	run.Go(func() {
		if err := agent.RunStandalone(ctx, h.options(), filepath.Dir(h.path)); err != nil {
			h.t.Error(err)
		}
	})
	h.stop = func() { cancel(); run.Wait() }
	id, err := h.kernel.Boot()
	must(h.t, err)
	h.until("the boot", func(j converge.Journal) bool { return j.Boot == id })
}

func (h packagedHost) cleanly() error {
	if err := agent.NewLocal(h.options()).MarkShutdown(h.t.Context()); err != nil {
		return err
	}
	return h.kernel.Reboot()
}

func (h packagedHost) until(what string, done func(converge.Journal) bool) {
	h.t.Helper()
	polltest.Until(h.t, what, func() bool { j, err := disk.ReadJournal(h.folder.State); return err == nil && done(j) })
}

func (h packagedHost) runs(want string) {
	h.t.Helper()
	patches, err := h.kernel.Patches()
	must(h.t, err)
	var got string
	for _, p := range patches {
		if p.Enabled {
			got += p.Name
		}
	}
	if got != want {
		h.t.Errorf("the kernel runs %q, want %q", got, want)
	}
}

func (h packagedHost) refuses(err error, want string) {
	h.t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		h.t.Errorf("got %v, want an error with %q", err, want)
	}
}

func TestPackagedPatchFollowsItsPackage(t *testing.T) {
	t.Parallel()
	h := packaged(t)
	must(t, h.install("one"))
	must(t, h.install("two"))
	h.runs("two")

	trusted := h.pub
	h.pub = newPublisher(t)
	h.refuses(h.install("three"), "not signed by a trusted publisher")
	h.runs("two")
	h.pub = trusted
	must(t, h.install("two"))

	h.limits.Proven = 50 * time.Millisecond
	h.boot(h.cleanly)
	h.until("the service to load and prove the patch", func(j converge.Journal) bool { return len(j.Loaded) == 1 && j.Loaded[0].Proven })
	h.runs("two")

	must(t, os.Remove(h.path))
	must(t, h.sync())
	h.runs("")
}

// The file has no version. If a later agent read it differently, it would undo the administrator's revert.
func TestPackagedRecordIsTheBareDigest(t *testing.T) {
	h := packaged(t)
	must(t, h.install("one"))
	file, err := os.ReadFile(h.path)
	must(t, err)
	stored, err := os.ReadFile(filepath.Join(h.folder.State, "packaged"))
	if want := fmt.Sprintf("sha256:%x", sha256.Sum256(file)); err != nil || string(stored) != want {
		t.Errorf("stored %q, want %q: %v", stored, want, err)
	}
}

func TestPackagedPatchThatCrashedIsNotLoadedAgain(t *testing.T) {
	t.Parallel()
	h := packaged(t)
	must(t, h.install("bad"))
	for _, end := range []func() error{func() error { return h.kernel.Panic("Kernel panic - not syncing: bad") }, h.cleanly} {
		h.boot(end)
		h.refuses(h.sync(), "went down soon after")
		h.runs("")
	}
	must(t, h.install("good"))
	h.runs("good")
}

func TestAdministratorOverridesAPackage(t *testing.T) {
	h := packaged(t)
	must(t, h.install("one"))
	local := agent.NewLocal(h.options())
	_, err := local.Revert(t.Context(), nil)
	must(t, err)
	h.boot(h.cleanly)
	h.refuses(h.sync(), "administrator has reverted")
	h.runs("")

	if a, err := local.Apply(t.Context(), h.bundle(agenttest.Module{Name: "own"}), nil); err != nil || a.Phase != wire.PhaseApplied {
		t.Fatal(a.Reason, err)
	}
	must(t, os.Remove(h.path))
	must(t, h.sync())
	h.runs("own")
}
