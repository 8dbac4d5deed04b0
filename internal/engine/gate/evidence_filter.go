package gate

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

const (
	// HostQuiet is the time in which one host counts once: a host that
	// crashes in a loop is one crash.
	HostQuiet = 10 * time.Minute
	// DomainQuiet is the time in which one failure domain counts once: a rack
	// that loses power takes forty hosts, and that is not forty crashes.
	DomainQuiet = 5 * time.Minute
)

// Filter counts crashes with one cause once: those of one host in a loop, and those
// of a rack that lost power. It must see the crashes of hosts with the patch and
// without it, in the order they became known. A wave takes a few hosts of each rack:
// if those were filtered for themselves, nearly every rack's power cut would count
// against the patch. The zero value is ready for use. Like a map it is shared by its
// copies.
type Filter struct {
	// Counted holds the times of counted crashes by host, "host=ID" or
	// "patched=ID", and by domain.
	Counted map[string][]time.Time `json:"counted,omitempty"`
}

// Count says whether the crash counts, and remembers it if so. Times are
// compared in both directions, as reports come late and out of order.
func (f *Filter) Count(c Crash) bool { return f.count(unpatchedKey(c.Host), c) }

// CountPatched is Count for a host with the patch. That it crashed before it had the
// patch does not hide what the patch did to it.
func (f *Filter) CountPatched(c Crash) bool { return f.count(patchedKey(c.Host), c) }

func unpatchedKey(h fleet.HostID) string { return "host=" + string(h) }
func patchedKey(h fleet.HostID) string   { return "patched=" + string(h) }

func (f *Filter) count(host string, c Crash) bool {
	if f.near(host, c.At, HostQuiet) || slices.ContainsFunc(c.Domains, func(d string) bool { return f.near(d, c.At, DomainQuiet) }) {
		return false
	}
	if f.Counted == nil {
		f.Counted = map[string][]time.Time{}
	}
	f.Counted[host] = append(f.Counted[host], c.At)
	for _, d := range c.Domains {
		f.Counted[d] = append(f.Counted[d], c.At)
	}
	return true
}

func (f *Filter) near(key string, at time.Time, quiet time.Duration) bool {
	return slices.ContainsFunc(f.Counted[key], func(t time.Time) bool {
		return at.Sub(t).Abs() < quiet
	})
}

// Forget drops crashes from before the given time. Call it with a time that no
// report can still reach back to.
func (f *Filter) Forget(before time.Time) {
	for key, times := range f.Counted {
		times = slices.DeleteFunc(times, func(t time.Time) bool { return t.Before(before) })
		if len(times) == 0 {
			delete(f.Counted, key)
			continue
		}
		f.Counted[key] = times
	}
}
