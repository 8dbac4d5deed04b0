package guard

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

// agentPackage is the name of the agent's .deb and .rpm.
const agentPackage = "afloat-agent"

// outcome is the state of a trial.
type outcome string

const (
	open      outcome = "open"
	passed    outcome = "passed"
	released  outcome = "released" // ended without a verdict, because a working agent has taken over
	reverting outcome = "reverting"
	reverted  outcome = "reverted"
)

// trial is the stored state of the last update of the agent's package. The watchdog and the new
// agent are different releases, so every later release must read and write version 1.
type trial struct {
	Version int     `json:"v"`
	Nonce   string  `json:"nonce"` // of the order
	Outcome outcome `json:"outcome"`
	// Alone is set if a command installs the package, not the daemon.
	Alone bool `json:"alone,omitempty"`
	// Program is the path of the agent's executable.
	Program string `json:"program"`
	// Undo is the part of the transaction that the watchdog reverts.
	Undo pkgmgr.Transaction `json:"undo"`
	// Cause and Log are the watchdog's reason, and the new agent's last log lines.
	Cause string `json:"cause,omitempty"`
	Log   string `json:"log,omitempty"`
}

const (
	trialVersion = 1
	maxTrial     = 16 << 20 // bytes
)

// dir holds the trial, and a copy of the journal while the trial is open.
func (g *Guard) dir() string { return filepath.Join(g.State, "guard") }

// load returns the last trial, or the zero value if there was none.
func (g *Guard) load() (t trial, err error) {
	path := filepath.Join(g.dir(), "trial.json")
	data, err := safefile.Bytes(path, maxTrial)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return t, nil
	case err != nil:
		return t, fmt.Errorf("read the trial of the agent's package: %w", err)
	case json.Unmarshal(data, &t) != nil || t.Version != trialVersion:
		return trial{}, fmt.Errorf("%s has an unsupported format; remove it", path)
	}
	return t, nil
}

func (g *Guard) store(t trial, o outcome) error {
	t.Version, t.Outcome = trialVersion, o
	err := os.MkdirAll(g.dir(), 0o700)
	if err == nil {
		err = errors.Join(safefile.ReplaceJSON(filepath.Join(g.dir(), "trial.json"), t, "", 0o600), durable.SyncDir(g.State))
	}
	if err != nil {
		return fmt.Errorf("store the trial of the agent's package: %w", err)
	}
	return nil
}

// agentIn returns the change that replaces the agent's package, if a transaction has one.
func agentIn(t pkgmgr.Transaction) (pkgmgr.Change, bool) {
	i := slices.IndexFunc(t.Changes, func(c pkgmgr.Change) bool { return c.Name == agentPackage && c.Old != "" })
	if i < 0 {
		return pkgmgr.Change{}, false
	}
	return t.Changes[i], true
}

// withDependents returns the part of a transaction that must be undone to undo one unit.
func withDependents(t pkgmgr.Transaction, unit int) pkgmgr.Transaction {
	units := []int{unit}
	for i, u := range t.Units {
		if slices.ContainsFunc(u.Needs, func(n int) bool { return slices.Contains(units, n) }) {
			units = append(units, i)
		}
	}
	return t.Part(units)
}
