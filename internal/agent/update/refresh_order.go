package update

import (
	"path/filepath"
	"strconv"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// orderedRefreshGap is the least time between two refreshes that the server orders.
const orderedRefreshGap = 10 * time.Second

type orderedRefresh struct {
	id int64
	at time.Time
}

// refreshes reports whether the administrator lets the agent refresh the package lists.
func (u *Updater) refreshes() bool { return u.Enabled && u.Refresh > 0 }

// OrderRefresh replaces the refresh that the server asks for. Follow carries it out once.
func (u *Updater) OrderRefresh(o wire.RefreshOrder) {
	if u.ordered.Store(&orderedRefresh{o.ID, time.Now().Add(o.After)}); o.ID != 0 {
		wait.Signal(u.wake)
	}
}

// dueOrder returns the ID of the order that is due, or 0. last is the one that was carried out before.
func (u *Updater) dueOrder(last orderedRefresh) int64 {
	o := u.ordered.Load()
	if o == nil || o.id == last.id {
		return 0
	}
	tooSoon := time.Now().Before(o.at) || time.Since(last.at) < orderedRefreshGap
	if tooSoon {
		return 0
	}
	return o.id
}

func (u *Updater) orderMark() string { return filepath.Join(u.State, "packages-refresh-order") }

// lastOrder returns the order that an earlier agent process carried out last. A missing or
// damaged file costs one more refresh, so errors are ignored here and in noteOrder.
func (u *Updater) lastOrder() orderedRefresh {
	text, _ := safefile.ReadFile(u.orderMark())
	id, _ := strconv.ParseInt(string(text), 10, 64)
	return orderedRefresh{id: id}
}

func (u *Updater) noteOrder(id int64) orderedRefresh {
	_ = safefile.WriteFile(u.orderMark(), strconv.AppendInt(nil, id, 10), 0o600)
	return orderedRefresh{id, time.Now()}
}
