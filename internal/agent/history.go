package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"reflect"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/model/changes"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	historyFile    = "history.json"
	historyVersion = 1
	maxHistoryFile = 16 << 20
	// historyRetry is the time until a failed listing or write is repeated, and until unacknowledged changes are sent again.
	historyRetry = 30 * time.Second
	// databaseQuiet is how long another program must leave the package database alone before it is listed.
	databaseQuiet = 10 * time.Second
	listingLimit  = time.Minute
)

// History is the host's record of its changes. One file has the log and the last observation, so
// that after a crash the agent finds each difference exactly once.
type History struct {
	Version int             `json:"v"`
	Host    fleet.HostID    `json:"host"`
	Log     changes.Log     `json:"log"`
	Tracker changes.Tracker `json:"tracker"`
	// Packages is the last listing of the package database, or nil.
	Packages []changes.Package `json:"packages,omitempty"`
	// LastRun is the Seq of the last run without the server that the log has.
	LastRun int64 `json:"last_run,omitempty"`
}

// ReadHistory returns the history in a state directory. It is empty if there is none.
func ReadHistory(state string) (h History, err error) {
	path := filepath.Join(state, historyFile)
	data, err := safefile.Bytes(path, maxHistoryFile)
	if errors.Is(err, fs.ErrNotExist) {
		return h, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &h)
	}
	if err == nil && h.Version != historyVersion {
		err = fmt.Errorf("version %d (supported: %d)", h.Version, historyVersion)
	}
	if err != nil {
		return History{}, fmt.Errorf("read %s: %w", path, err)
	}
	return h, nil
}

// historyKeeper keeps the History current. Only Run's goroutine uses it.
type historyKeeper struct {
	History
	unsaved   bool
	saveAfter time.Time
	// attempt is wire.History.Attempt, and attempted when it last grew or there was nothing to send.
	attempt   int
	attempted time.Time
	// listing is nil unless the database is being listed. With the stamp seen, that is due at listAfter.
	listing   chan packageListing
	seen      string
	listed    string // the stamp of Packages
	listAfter time.Time
	failed    bool // the last listing of seen

	runsStamp string // see importRuns
}

type packageListing struct {
	stamp string
	all   []changes.Package
	err   error
}

// loadHistory starts a new history if the stored one is unreadable, or that of the machine that this one was copied from.
func (a *Agent) loadHistory() {
	h, err := ReadHistory(a.o.State)
	if err != nil {
		a.o.Log.Error("cannot read the host's history; starting a new one", "err", err)
	}
	if h.Host != "" && h.Host != a.id.Host {
		h = History{}
	}
	h.Version, h.Host = historyVersion, a.id.Host
	a.history.History = h
}

// addHistory records what has changed, and completes a report that has everything else.
// installing is set while a step of an update runs. No failure here stops the host from being patched.
func (a *Agent) addHistory(ctx context.Context, r *wire.Report, installing bool) {
	k := &a.history
	if settled := a.importRuns(); settled {
		a.observeChanges(ctx, r, installing)
	}
	a.saveHistory()
	if r.History = k.Log.Unsent(wire.MaxMessage); len(r.History.Changes) == 0 {
		k.attempted = time.Now()
		return
	}
	r.History = nil
	rest, _ := json.Marshal([]wire.Report{*r, a.head()}) // a report always encodes
	r.History = k.Log.Unsent((wire.MaxMessage - len(rest)) / 2)
	r.History.Attempt = k.attempt
}

func (a *Agent) observeChanges(ctx context.Context, r *wire.Report, installing bool) {
	k, j := &a.history, &a.host.Journal.State
	o := changes.Observation{Report: r, Order: &j.Desired, Action: j.LastAction()}
	if !installing {
		installs := o.Action.Kind == wire.ActionPackages || o.Action.Kind == wire.ActionVendor
		underWay := installs && (o.Action.Active || k.Tracker.Acting())
		// A reboot order has installed its kernel by now.
		rebooting := o.Action.Kind == wire.ActionReboot && o.Action.Active && k.Packages != nil
		o.Packages = a.packageChanges(ctx, underWay || rebooting)
	}
	before := k.Tracker
	for _, c := range k.Tracker.Observe(o) {
		k.Log.Append(c, r, time.Now())
		k.unsaved = true
	}
	k.unsaved = k.unsaved || !reflect.DeepEqual(before, k.Tracker)
}

func (a *Agent) saveHistory() {
	k := &a.history
	if !k.unsaved || time.Now().Before(k.saveAfter) {
		return
	}
	err := safefile.ReplaceJSON(filepath.Join(a.o.State, historyFile), &k.History, "", 0o600)
	if k.unsaved = err != nil; k.unsaved {
		k.saveAfter = time.Now().Add(historyRetry)
		a.o.Log.Warn("cannot save the host's history; retrying", "err", err)
	}
}

// acknowledge takes the acknowledgement in the server's orders, which may be nil.
func (k *historyKeeper) acknowledge(ack *wire.HistoryAck) {
	if ack == nil {
		return
	}
	if k.Log.Stored = ack; time.Since(k.attempted) >= historyRetry {
		k.attempt, k.attempted = k.attempt+1, time.Now()
	}
}

// packageChanges returns how the package database has changed. Between the steps of an action, it
// waits for the listing, because the next step may undo the last. Otherwise a later call gets the result.
func (a *Agent) packageChanges(ctx context.Context, acting bool) (items []wire.ChangeItem) {
	k := &a.history
	database, stamp := a.o.Packages.Database()
	if stamp == "" {
		return nil
	}
	if k.listing != nil && (acting || len(k.listing) > 0) {
		items = a.takeListing()
	}
	if stamp != k.seen {
		k.seen, k.listAfter, k.failed = stamp, time.Now().Add(databaseQuiet), false
	}
	current := stamp == k.listed
	urgent := acting && !k.failed
	due := urgent || time.Now().After(k.listAfter)
	if current || !due || k.listing != nil {
		return items
	}
	result := make(chan packageListing, 1)
	k.listing = result
	go func() {
		ctx, cancel := context.WithTimeout(ctx, listingLimit)
		defer cancel()
		all, err := database.Versions(ctx)
		result <- packageListing{stamp, all, err}
		wait.Signal(a.checkDone)
	}()
	if acting {
		items = append(items, a.takeListing()...)
	}
	return items
}

func (a *Agent) takeListing() (items []wire.ChangeItem) {
	k := &a.history
	l := <-k.listing
	if k.listing = nil; l.err != nil {
		if !k.failed {
			a.o.Log.Warn("cannot record changed packages in the host's history; retrying", "err", l.err)
		}
		k.failed, k.listAfter = true, time.Now().Add(historyRetry)
		return nil
	}
	if k.Packages != nil {
		items = changes.Compare(k.Packages, l.all)
	}
	k.unsaved = k.unsaved || k.Packages == nil || len(items) > 0
	k.Packages, k.listed = l.all, l.stamp
	return items
}
