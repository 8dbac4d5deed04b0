package agent_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// syncedDisk records the journal as a power loss would leave it.
type syncedDisk struct {
	journal []byte
	syncs   int
}

func (d *syncedDisk) fsync(f *os.File) (err error) {
	d.syncs++
	d.journal, err = os.ReadFile(f.Name())
	return err
}

// command returns a local command whose boot is already in the journal, and the disk that it syncs to.
func (h *testHost) command() (*agent.Local, *syncedDisk) {
	o := h.options()
	o.Checks = nil
	l, d := agent.NewLocal(o), &syncedDisk{}
	must(h.t, os.MkdirAll(h.folder.State, 0o700))
	_, err := l.Step(h.t.Context())
	must(h.t, err)
	l.Journal.Fsync = d.fsync
	return l, d
}

func (h *testHost) journalPath() string { return filepath.Join(h.folder.State, "journal") }

func (h *testHost) isSynced(d *syncedDisk) bool {
	written, err := os.ReadFile(h.journalPath())
	must(h.t, err)
	return string(written) == string(d.journal)
}

func TestApplySyncsTwice(t *testing.T) {
	h := unjoined(t)
	l, d := h.command()
	_, err := l.Apply(t.Context(), h.bundle(agenttest.Module{Name: "one"}), nil)
	must(t, err)
	if d.syncs != 2 || !h.isSynced(d) {
		t.Errorf("%d syncs, want 2; everything synced: %t", d.syncs, h.isSynced(d))
	}
}

func TestPowerLossAfterTheLoadBlamesThePatch(t *testing.T) {
	h := unjoined(t)
	l, d := h.command()
	file := h.bundle(agenttest.Module{Name: "one"})
	var survived []byte
	_, err := l.Apply(t.Context(), file, func(a converge.Action) {
		if a.Kind == converge.Load {
			survived = d.journal
		}
	})
	must(t, err)
	must(t, h.kernel.Reboot())
	must(t, os.WriteFile(h.journalPath(), survived, 0o600))

	l, _ = h.command()
	j, want := l.Journal.State, bundle.DigestOf(file)
	if j.Doubt == nil || j.Doubt.Digest != want || len(j.Crashes) != 1 || j.Crashes[0].Crash.Live != want {
		t.Errorf("doubt is %+v and crashes are %+v, want both to name %s", j.Doubt, j.Crashes, want.Short())
	}
	if _, target := j.Target(); target != want {
		t.Errorf("the administrator's decision is lost: the target is %q", target)
	}
}

// Another process may end between staging a record and syncing it.
func TestStagedRecordIsSyncedBeforeItCounts(t *testing.T) {
	for name, use := range map[string]func(*agent.Local) error{
		"step":        func(l *agent.Local) error { _, err := l.Step(t.Context()); return err },
		"transaction": func(l *agent.Local) error { return l.Journal.Do(t.Context(), func(*disk.Tx) error { return nil }) },
	} {
		h := unjoined(t)
		l, d := h.command()
		other := disk.Journal{Dir: h.folder.State}
		must(t, other.Do(t.Context(), func(tx *disk.Tx) error {
			return tx.Stage(converge.Record{Kind: converge.RecordResumed, Boot: tx.State().Boot})
		}))
		must(t, use(l))
		must(t, use(l))
		if d.syncs != 1 || !h.isSynced(d) {
			t.Errorf("%s: %d syncs, want 1; everything synced: %t", name, d.syncs, h.isSynced(d))
		}
	}
}

func TestPackagedChoiceIsSynced(t *testing.T) {
	h := unjoined(t)
	l, d := h.command()
	l.Journal.Fsync = func(f *os.File) error {
		if _, err := os.Stat(filepath.Join(h.folder.State, "packaged")); err == nil {
			t.Error("the choice was recorded before its decision was durable")
		}
		return d.fsync(f)
	}
	_, _, err := l.ChoosePackaged(t.Context(), h.file(agenttest.Module{Name: "one"}))
	if err != nil || !h.isSynced(d) {
		t.Errorf("everything synced: %t (%v)", h.isSynced(d), err)
	}
}

// The first sync is that of the intent, which comes between the verification and the load.
func TestKeyRemovedJustBeforeTheLoad(t *testing.T) {
	t.Parallel()
	h := unjoined(t)
	l, _ := h.command()
	l.Journal.Fsync = func(*os.File) error { return os.RemoveAll(h.folder.Publishers()) }
	_, err := l.Apply(t.Context(), h.bundle(agenttest.Module{Name: "one"}), nil)
	if err == nil || !strings.Contains(err.Error(), "not signed by a trusted publisher") || h.loads() != 0 {
		t.Errorf("%d loads, error %v", h.loads(), err)
	}
}
