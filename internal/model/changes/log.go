package changes

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// Log is a host's recent changes, oldest first. It keeps some that the server has stored, because a
// server that is restored from a backup asks for them again.
type Log struct {
	Changes []wire.Change `json:"changes,omitempty"`
	// Stored is the server's last acknowledgement. It is nil until a server has sent one.
	Stored *wire.HistoryAck `json:"stored,omitempty"`
}

// A log drops stored changes beyond keptSize, and any beyond maxSize. Both are in the unit of Size.
const keptSize, maxSize = 256 << 10, 1 << 20

// Size estimates the bytes of a change in JSON, from above.
func Size(c *wire.Change) int {
	const changeKeys, itemKeys, outageKeys, quotes = 400, 90, 70, 3
	n := changeKeys + 2*len(c.Detail)
	for _, x := range c.Items {
		n += itemKeys + len(x.Kind) + len(x.Name) + len(x.Arch) + len(x.Source) + len(x.From) + len(x.To)
	}
	for _, unit := range c.Restarted {
		n += quotes + len(unit)
	}
	for _, o := range c.Downtime {
		n += outageKeys + len(o.Unit)
	}
	return n
}

func (l *Log) stored() uint64 {
	if l.Stored == nil {
		return 0
	}
	return l.Stored.Seq
}

// Append adds a change that ended at the time of a report. One with too many items becomes several.
// Seq never falls behind the clock, so a host that loses or rewinds its log repeats no number.
func (l *Log) Append(c wire.Change, r *wire.Report, now time.Time) {
	for len(c.Items) > wire.MaxChangeItems {
		part := c
		part.Items, part.Restarted, part.Downtime, part.Reboots, part.Way = c.Items[:wire.MaxChangeItems], nil, nil, 0, ""
		c.Items = c.Items[wire.MaxChangeItems:]
		l.Append(part, r, now)
	}
	if n := len(l.Changes); n > 0 {
		c.Prev = l.Changes[n-1].Seq
	}
	c.Seq = max(c.Prev+1, l.stored()+1, uint64(max(0, now.UnixMilli())))
	c.Boot, c.UptimeS, c.At = r.Boot, r.UptimeS, now.Unix()
	size := Size(&c)
	for i := len(l.Changes) - 1; i >= 0; i-- {
		size += Size(&l.Changes[i])
		dispensable := size > keptSize && l.Changes[i].Seq <= l.stored()
		if dispensable || size > maxSize {
			l.Changes = slices.Clone(l.Changes[i+1:])
			break
		}
	}
	l.Changes = append(l.Changes, c)
}

// Unsent returns the oldest changes that the server lacks, as many as fit into some bytes.
func (l *Log) Unsent(room int) *wire.History {
	h := &wire.History{}
	for i := 0; l.Stored != nil && i < len(l.Changes) && len(h.Changes) < wire.MaxChanges; i++ {
		if l.Changes[i].Seq <= l.Stored.Seq {
			continue
		}
		if room -= Size(&l.Changes[i]); room < 0 {
			break
		}
		h.After, h.Changes = l.Stored.Seq, append(h.Changes, l.Changes[i])
	}
	return h
}
