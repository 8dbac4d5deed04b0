// Package hints keeps a host's record of requests, logins and jobs across its updates, and makes hints of what has
// begun to fail. Package logs reads the events, and package signals compares them.
//
// The record is one file, which the daemon and the runs without a server share. Losing it loses only hints.
package hints

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/servicelog"
	"github.com/afloat-project/afloat/internal/host/logs"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// The files in the state directory.
const (
	ledgerFile = "hints.json"
	lockFile   = "hints.lock"
	maxFile    = 16 << 20 // bytes
)

// Hint is a hint as the host shows it.
type Hint struct {
	signals.Hint
	// Undo has the name of each suspect for "afloat-agent undo".
	Undo []string `json:"undo,omitempty"`
}

// Ledger is the stored record.
type Ledger struct {
	Hints []Hint `json:"hints,omitempty"`
	// Unchecked describes the logs that the last baseline could not use.
	Unchecked []string `json:"unchecked,omitempty"`

	Sources []logs.Source   `json:"sources,omitempty"`
	Tallies signals.Tallies `json:"tallies,omitempty"`
	// Taken is the time of the last baseline.
	Taken time.Time `json:"taken,omitzero"`
	// After is the server's last package order that has ended, and AfterLocal the host's own. A journal returns to the
	// first after the second. Since is the end of the later one, from which events count.
	After      string    `json:"after,omitempty"`
	AfterLocal string    `json:"after_local,omitempty"`
	Since      time.Time `json:"since,omitzero"`
	// Updates are those that can be suspects, oldest first.
	Updates []installation `json:"updates,omitempty"`
}

// installation is an order that has left packages on the host.
type installation struct {
	Nonce string    `json:"nonce"`
	Began time.Time `json:"began"`
	Ended time.Time `json:"ended"`
}

// Load reads the ledger of a state directory. Without a file, or after an error, it is empty.
func Load(dir string) (l Ledger, err error) {
	data, err := safefile.Bytes(filepath.Join(dir, ledgerFile), maxFile)
	if errors.Is(err, fs.ErrNotExist) {
		return Ledger{}, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &l)
	}
	if err != nil {
		return Ledger{}, fmt.Errorf("read %s: %w", filepath.Join(dir, ledgerFile), err)
	}
	return l, nil
}

// change stores what f makes of the ledger, also in place of a damaged one. An interrupted change stores nothing.
func change(ctx context.Context, dir string, f func(*Ledger) error) (Ledger, error) {
	held, err := safefile.Lock(ctx, filepath.Join(dir, lockFile))
	if held != nil {
		defer held.Close()
	}
	if err != nil {
		return Ledger{}, err
	}
	l, damage := Load(dir)
	before, _ := json.Marshal(l) // it was read from JSON
	if err = errors.Join(damage, f(&l), ctx.Err()); ctx.Err() != nil {
		return Ledger{}, err
	}
	if after, _ := json.Marshal(l); damage == nil && slices.Equal(before, after) {
		return l, err
	}
	return l, errors.Join(err, safefile.ReplaceJSON(filepath.Join(dir, ledgerFile), l, "", 0o600))
}

// withheldPath stands for a path on a host that keeps the output of its services from the server.
const withheldPath = "a path"

// ForServer returns the hints as they may leave the host. The errors beside logins never do, because they name users in any form.
func (l Ledger) ForServer(ctx context.Context) (all []signals.Hint) {
	for _, own := range l.Hints {
		h := own.Hint
		if h.Kind == signals.Logins {
			h.Errors = ""
		}
		h.Errors = servicelog.Quote(ctx, h.Unit, h.Errors)
		if h.Kind == signals.Requests && servicelog.Quote(ctx, h.Unit, h.Name) == servicelog.Withheld {
			h.Name = withheldPath
		}
		if !slices.ContainsFunc(all, func(other signals.Hint) bool { return other.Subject == h.Subject }) {
			all = append(all, h)
		}
	}
	return all
}
