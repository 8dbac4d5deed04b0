package vendorpatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Service keeps a host's report on its vendor current, and carries out changes. The tools take
// seconds, so they run only when something has changed, and one at a time.
type Service struct {
	Host
	// Enabled is the vendor that rollouts may drive, or "".
	Enabled vendors.Name
	// Refresh is how often that vendor is asked for new levels.
	Refresh time.Duration
	// Detached replaces Run for changes, which must outlive the agent. It may be nil.
	Detached boot.Runner

	tools    sync.Mutex // held while a vendor's tool runs; it guards the next three fields
	levels   []string
	unlisted error
	listAt   time.Time
	last     atomic.Pointer[inspection]
	// following cancels what Follow is doing, so that a revert does not wait for a slow repository.
	following atomic.Pointer[context.CancelFunc]
}

type inspection struct {
	stamp, packages string
	status          wire.Vendor
	again           time.Time
}

const (
	toolLimit = 15 * time.Minute
	// inspectAgain covers changes that the stamp does not show, such as a vendor's settings.
	// It is long because KernelCare's client may contact its server each time.
	inspectAgain = time.Hour
	retryAfter   = 5 * time.Minute
)

// OfThisHost returns the Service of this machine. It needs Configure.
func OfThisHost(k Kernel) *Service {
	s := &Service{Host: Host{Kernel: k, Options: pkgmgr.Options{Root: "/", Run: boot.Here, Ask: boot.Here}}}
	if unit.OfThisHost() != nil {
		s.Run, s.Detached = boot.PackageManager, (&boot.Detached{Systemd: true}).Run
	}
	return s
}

// Configure applies the agent's settings.
func (s *Service) Configure(state string, enabled vendors.Name, refresh, stall time.Duration) {
	if abs, err := filepath.Abs(state); err == nil {
		state = abs // transient units have another working directory
	}
	s.State, s.Enabled, s.Refresh, s.Stall = state, enabled, refresh, stall
}

// detect returns the vendor to report on, and a text that changes when its level may have.
func (s *Service) detect() (v wire.Vendor, stamp string) {
	l, _ := s.loaded() // the agent reports that failure itself
	active := vendors.InKernel(l.patches, l.modules)
	v = wire.Vendor{Name: cmp.Or(active, s.Enabled), Active: active != ""}
	if v.Name == "" {
		return v, ""
	}
	cves, _ := s.read("proc/kcare/cvelist") // KernelCare changes levels without changing modules
	return v, fmt.Sprint(v.Name, slices.Sorted(slices.Values(l.of(v.Name))), l.busy, len(cves))
}

// Status returns the host's vendor, or nil if it has none. It runs no tool, and never returns a
// level or CVEs that were found before the kernel's patches last changed.
func (s *Service) Status() *wire.Vendor {
	v, stamp := s.detect()
	if v.Name == "" {
		return nil
	}
	last := s.last.Load()
	if last != nil && last.stamp == stamp {
		return new(last.status)
	}
	v.Error = "the agent has not inspected the vendor's live patches yet"
	return &v
}

// Follow keeps Status current until ctx ends. stopped reports whether the stop file exists.
func (s *Service) Follow(ctx context.Context, interval time.Duration, stopped func() bool) {
	for first := true; first || wait.Sleep(ctx, wait.Aligned(interval)) == nil; first = false {
		s.locked(ctx, func(ctx context.Context) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			s.following.Store(&cancel)
			v, stamp := s.detect()
			due := v.Name == s.Enabled && v.Name != "" && time.Now().After(s.listAt) && !stopped()
			if due && v.Active && s.last.Load() == nil { // the level must not stay unknown while the vendor is asked
				s.inspect(ctx)
			}
			if due {
				s.list(ctx)
			}
			if last := s.last.Load(); v.Name != "" && (due || last == nil || last.stamp != stamp || last.packages != s.packages() || time.Now().After(last.again)) {
				s.inspect(ctx)
			}
		})
	}
}

func (s *Service) packages() string { return probe.Stamp(s.Root, probe.PackageDatabases) }

func (s *Service) interrupt() {
	if cancel := s.following.Load(); cancel != nil {
		(*cancel)()
	}
}

func interrupted(ctx context.Context) bool { return errors.Is(ctx.Err(), context.Canceled) }

func (s *Service) locked(ctx context.Context, do func(context.Context)) {
	s.tools.Lock()
	defer s.tools.Unlock()
	ctx, cancel := context.WithTimeout(ctx, toolLimit)
	defer cancel()
	do(ctx)
}

func (s *Service) list(ctx context.Context) {
	next := s.Refresh
	levels, err := s.Offered(ctx, s.Enabled)
	if interrupted(ctx) {
		return
	}
	if s.levels, s.unlisted = levels, err; s.unlisted != nil {
		next = min(next, retryAfter)
	} else {
		_ = s.driver(s.Enabled).save(ctx) // a mirror may drop the level once it has a newer one; prepare reports a failure
	}
	s.listAt = time.Now().Add(wait.Jitter(next))
}

func (s *Service) inspect(ctx context.Context) {
	v, stamp := s.detect()
	again, packages := inspectAgain, s.packages()
	var err error
	if v.Level, v.CVEs, err = s.Running(ctx, v.Name); err != nil {
		again = retryAfter
	}
	v.AutoUpdate = s.driver(v.Name).autoUpdate(ctx)
	if v.Name == s.Enabled && s.listAt.IsZero() {
		err = cmp.Or(err, errors.New("the agent has not listed the vendor's levels yet"))
	} else if v.Name == s.Enabled {
		err, v.Revert = cmp.Or(err, s.unlisted), v.Name.Vendor().Revert
		if n := len(s.levels); n > 0 {
			v.Latest = s.levels[n-1]
		}
		if s.gone(v.Level) {
			v.Revert = vendors.RevertNever
		}
	}
	if err != nil {
		v.Error = err.Error()
	}
	if !interrupted(ctx) {
		s.last.Store(&inspection{stamp, packages, v, time.Now().Add(again)})
	}
}

// gone reports whether a level has left the repository, and the host has no copy to return to.
func (s *Service) gone(level string) bool {
	return level != "" && s.unlisted == nil && !s.Enabled.Vendor().NewestOnly && !slices.Contains(s.levels, level) && !s.hasPackage(level)
}

// Allows reports whether rollouts may drive the host's vendor.
func (s *Service) Allows() bool { return s.Enabled != "" }

// Prepare checks that an order can be carried out, and returns the level that runs now.
func (s *Service) Prepare(ctx context.Context, o vendors.Order) (from string, err error) {
	if o.Undo {
		s.interrupt()
	}
	s.locked(ctx, func(ctx context.Context) { from, err = s.prepare(ctx, o) })
	return from, err
}

func (s *Service) prepare(ctx context.Context, o vendors.Order) (string, error) {
	switch v, _ := s.detect(); {
	case o.Vendor != s.Enabled:
		return "", fmt.Errorf("the host allows the vendor %s, not %s", s.Enabled, o.Vendor)
	case v.Name != o.Vendor:
		return "", fmt.Errorf("the kernel is patched by %s", v.Name)
	}
	from, _, err := s.Running(ctx, o.Vendor)
	switch {
	case vendors.Older(o.Level, from):
		return "", fmt.Errorf("the host runs the later level %s", from)
	case o.Undo: // whatever is wrong with the level, it has to go
		return from, nil
	case err != nil:
		return "", err
	}
	if !slices.Contains(s.levels, o.Level) {
		s.list(ctx)
	}
	if !slices.Contains(s.levels, o.Level) {
		return "", cmp.Or(s.unlisted, fmt.Errorf("the vendor does not offer it (offered: %s)", cmp.Or(strings.Join(s.levels[max(0, len(s.levels)-5):], ", "), "nothing")))
	}
	// A level that is gone must not keep the host from all later ones. The plan has warned of it.
	if err := s.driver(o.Vendor).save(ctx); err != nil && from != "" && from != o.Level {
		if s.list(ctx); !s.gone(from) {
			return "", errUnsaved(from, err)
		}
	}
	return from, nil
}

// Switch makes a level run, behind the boot guard, and returns the level that runs afterwards.
func (s *Service) Switch(ctx context.Context, name vendors.Name, level string) (runs string, err error) {
	s.interrupt()
	s.locked(ctx, func(ctx context.Context) {
		h := s.Host
		if s.Detached != nil {
			h.Run = s.Detached
		}
		if err = h.Guard(ctx, name); err == nil {
			runs, err = h.Set(ctx, name, level)
		}
		s.inspect(ctx)
	})
	return runs, err
}

// Keep removes the boot guard, so that later boots load the current level.
func (s *Service) Keep(ctx context.Context, name vendors.Name) (err error) {
	s.locked(ctx, func(ctx context.Context) { err = s.Release(ctx, name) })
	return err
}
