package catalog

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/server/store"
)

// memory is a store whose next reads can fail.
type memory struct {
	store.Files
	files    map[store.UpdateFile][]byte
	failures int
}

func (m *memory) SaveUpdateFile(_ context.Context, name store.UpdateFile, data []byte) error {
	m.files[name] = data
	return nil
}

func (m *memory) LoadUpdateFile(_ context.Context, name store.UpdateFile) ([]byte, error) {
	if m.failures--; m.failures >= 0 {
		return nil, errors.New("no quorum")
	}
	if m.files[name] == nil {
		return nil, store.ErrNotFound
	}
	return m.files[name], nil
}

var oneUpdate = &packages.List{Platform: packages.Platform{OS: "debian", Release: "13", Arch: "amd64"}, Format: packages.Deb,
	Updates: []packages.Update{{Package: packages.Package{Name: "curl", Arch: "amd64", Version: "2"}, Installed: "1"}}}

// lead runs a leader for some time, with a host that reports oneUpdate. It returns that update's final age.
func lead(t *testing.T, files store.Files, boot string, wallError, d time.Duration) time.Duration {
	dir, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	c := &clock.Clock{Boot: boot, Wall: func() time.Time { return time.Now().Add(wallError) }, Up: func() time.Duration { return time.Since(time.Unix(0, 0)) }}
	if err := c.Start(dir, time.Time{}); err != nil {
		t.Fatal(err)
	}
	v := inventory.NewInventory()
	s := OpenUpdates(t.Context(), UpdatesConfig{Files: files, Clock: c, Log: slog.New(slog.DiscardHandler),
		InLoop: func(_ context.Context, do func(*inventory.Inventory)) error { do(v); return nil }}, v)
	v.AddList(oneUpdate, c.Now())
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	var wg sync.WaitGroup
	wg.Go(func() { s.Run(ctx) })
	wg.Wait()
	seen := v.Updates.FirstSeen(oneUpdate.Platform, oneUpdate.Updates[0].Package)
	if listed := v.Updates.Dated(oneUpdate.Digest()).FirstSeen[0]; !listed.Equal(seen) {
		t.Errorf("the list has the time %v, but the inventory %v", listed, seen)
	}
	return c.Now().Sub(seen)
}

func TestAgeAfterRestart(t *testing.T) {
	const before, down, after, year = 2*time.Hour + time.Minute, time.Hour, 2 * time.Minute, 365 * 24 * time.Hour
	for name, c := range map[string]struct {
		boot        string
		wallError   time.Duration
		failures    int
		damaged     bool
		least, most time.Duration
	}{
		"same boot":                 {boot: "a", least: before + down + after, most: before + down + after},
		"same boot, clock set":      {boot: "a", wallError: year, least: before + down + after, most: before + down + after},
		"store briefly unavailable": {boot: "a", failures: 4, least: before + down + after, most: before + down + after},
		"failover, clock is ahead":  {boot: "b", wallError: year, least: before + after - refreshEvery, most: before + after},
		"failover, clock is behind": {boot: "b", wallError: -year, least: before + after - refreshEvery, most: before + after},
		"damaged file":              {boot: "a", damaged: true, least: after, most: after},
	} {
		synctest.Test(t, func(t *testing.T) {
			files := &memory{files: map[store.UpdateFile][]byte{}}
			lead(t, files, "a", 0, before)
			time.Sleep(down)
			if files.failures = c.failures; c.damaged {
				files.files[store.FirstSeen] = []byte("{")
			}
			age := lead(t, files, c.boot, c.wallError, after)
			if age < c.least || age > c.most {
				t.Errorf("%s: age %v, want %v to %v", name, age, c.least, c.most)
			}
			if next := lead(t, files, c.boot, 0, 0); next != age {
				t.Errorf("%s: age %v after another restart, want %v", name, next, age)
			}
		})
	}
}

// TestAgesFormat1 pins the stored format.
func TestAgesFormat1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := &memory{files: map[store.UpdateFile][]byte{store.FirstSeen: []byte(`{"version":1,"boot":"x","uptime_ns":5,
			"versions":[{"os":"debian","release":"13","arch":"amd64","name":"curl","version":"2","age_ns":3600000000000}]}`)}}
		if age := lead(t, files, "a", 0, 0); age != time.Hour {
			t.Errorf("age %v, want 1h", age)
		}
	})
}

func TestAgesOfLastRelease(t *testing.T) {
	stored, err := os.ReadFile("../../../test/compat/testdata/first-seen-1/first-seen")
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		files := &memory{files: map[store.UpdateFile][]byte{store.FirstSeen: stored}}
		if got, want := lead(t, files, "another boot", 0, time.Hour), 49*time.Hour; got != want {
			t.Errorf("the age is %s, want %s", got, want)
		}
	})
}
