package server

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/cputest"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestHostHistoryIsInBackups(t *testing.T) {
	dir := t.TempDir()
	s := start(t, dir, nil)
	g := s.readyToPatch(t)
	g.say(t, func(r *wire.Report) {
		r.History = &wire.History{Changes: []wire.Change{{Seq: 7, Boot: r.Boot, Outcome: wire.ChangeObserved, Items: []wire.ChangeItem{{Kind: wire.ItemPackage, Name: "sudo", From: "1", To: "2"}}}}}
	})
	for _, dir := range []string{dir, restoreBackup(t, s)} {
		s.stop()
		s = start(t, dir, nil)
		entries, err := s.History.Latest(t.Context(), g.id, 10)
		check(t, err)
		orders, err := ask(t.Context(), s.Server, func(o *owner) (wire.Orders, error) { return o.orders(g.id, wire.Protocol, s.clock.Now()) })
		if check(t, err); len(entries) != 1 || entries[0].Items[0].String() != "sudo 1 -> 2" || orders.History.Seq != 7 {
			t.Errorf("got the entries %+v and the acknowledgement %+v", entries, orders.History)
		}
	}
}

// weeklyUpdates returns the 60 updates of a platform in a week, each from three earlier versions.
func weeklyUpdates(random *rand.Rand, week int) (all [60][3]wire.ChangeItem) {
	for i := range all {
		source, upstream := fmt.Sprintf("source%x", random.IntN(400)), fmt.Sprintf("%d.%d.%d", random.IntN(9), random.IntN(40), random.IntN(20))
		for lag := range all[i] {
			all[i][lag] = wire.ChangeItem{Kind: wire.ItemPackage, Name: fmt.Sprintf("lib%s-part%d", source, i), Arch: "amd64", Source: source,
				From: fmt.Sprintf("%s-1+deb12u%d", upstream, week+2-lag), To: fmt.Sprintf("%s-1+deb12u%d", upstream, week+3)}
		}
	}
	return all
}

// weeklyChange gives a host a random quarter of the updates and of some units. One host in 4 reboots, and one in 100 undoes an update.
func weeklyChange(random *rand.Rand, c *wire.Change, updates *[60][3]wire.ChangeItem, units []string) {
	c.Items, c.Restarted, c.Detail, c.Reboots = c.Items[:0], c.Restarted[:0], "", random.IntN(4)/3
	for i := range updates {
		if n := random.IntN(40); n < 10 || i == 0 {
			c.Items = append(c.Items, updates[i][max(0, n%10-7)])
		}
	}
	for _, unit := range units {
		if random.IntN(4) == 0 {
			c.Restarted = append(c.Restarted, unit)
		}
	}
	if x := c.Items[0]; random.IntN(100) == 0 {
		x.From, x.To, x.Undo = x.To, x.From, true
		c.Items, c.Detail = append(c.Items, x), fmt.Sprintf("left out %s: health check failed: process %d has exited", x.Name, random.Uint32())
	}
}

func bytesBelow(b *testing.B, dir string) (size int64) {
	err := filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			size += info.Size()
		}
		return err
	})
	if err != nil {
		b.Fatal(err)
	}
	return size
}

// BenchmarkYearOfChanges fills a real store with weekly updates of hosts on eight platforms, which report in a random order.
func BenchmarkYearOfChanges(b *testing.B) {
	const weeks, week = 52, 7 * 24 * time.Hour
	hosts := cputest.Size(100_000, 2000)
	random, dir := rand.New(rand.NewPCG(1, 2)), b.TempDir()
	type member struct {
		id       fleet.HostID
		name     string
		platform int
	}
	members, units := make([]member, hosts), make([]string, 100)
	for i := range members {
		id := []byte("01k")
		for len(id) < 26 {
			id = append(id, "0123456789abcdefghjkmnpqrstvwxyz"[random.IntN(32)])
		}
		members[i] = member{fleet.HostID(id), fmt.Sprintf("app%d-%d.zone%d.example.org", random.IntN(300), i, random.IntN(9)), i % 8}
	}
	for i := range units {
		units[i] = fmt.Sprintf("daemon%d.service", i)
	}
	s := start(b, dir, nil)
	f := history.Fleet{State: state.New(), Inventory: inventory.NewInventory(), Now: time.Now().Add(-weeks * week)}
	r, h := &wire.Report{History: &wire.History{Changes: []wire.Change{{Outcome: wire.ChangeApplied, Action: wire.ActionPackages}}}}, &inventory.HostStatus{}
	c, items := &r.History.Changes[0], 0
	for w := range weeks {
		var updates [8][60][3]wire.ChangeItem
		for platform := range updates {
			updates[platform] = weeklyUpdates(random, w)
		}
		c.Rollout = fmt.Sprint("r", w+1)
		for n, i := range random.Perm(hosts) {
			m := members[i]
			weeklyChange(random, c, &updates[m.platform], units[m.platform*10:][:16])
			f.Now, h.ID, h.Name = f.Now.Add(week/time.Duration(hosts)), m.id, m.name
			c.Seq, items = uint64(f.Now.UnixMilli()), items+len(c.Items)
			if s.History.Heard(f, h, r); (n+1)%min(hosts, 10_000) != 0 {
				continue
			}
			if err := s.History.Save(b.Context()); err != nil {
				b.Fatal(err)
			}
		}
	}
	s.stop()
	perWeek, begun := bytesBelow(b, dir)/int64(hosts)/weeks, time.Now()
	s = start(b, dir, nil)
	started := time.Since(begun)
	var took []time.Duration
	for _, m := range members[:20] {
		begun := time.Now()
		entries, _, err := s.History.Page(b.Context(), api.HistoryQuery{Host: m.name}, 0, api.MaxPageSize)
		if took = append(took, time.Since(begun).Round(time.Millisecond)); err != nil || len(entries) != weeks {
			b.Fatalf("%s has %d entries: %v", m.name, len(entries), err)
		}
	}
	slices.Sort(took)
	fmt.Printf("bench history of %d hosts for %d weeks, %d package changes: %d bytes on disk per host and week (target: 1000); the server starts in %.1f s\n", hosts, weeks, items, perWeek, started.Seconds())
	fmt.Printf("bench one host's year: median %s, slowest of %d %s (target: 1s)\n", took[len(took)/2], len(took), slices.Max(took))
	if perWeek > 1000 {
		b.Error("the history is too large")
	}
}
