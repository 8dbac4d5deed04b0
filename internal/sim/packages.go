package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// PackageFaults is what is wrong with a host's package manager. The zero value is a working host.
type PackageFaults struct {
	DiskFull, InstallFails, UndoFails bool
	// StaleSince is when the package lists were last refreshed, or zero while refreshing works.
	StaleSince time.Time
	// Lag is how far the host's mirror is behind the repository.
	Lag time.Duration
	// Held are the packages that the administrator holds.
	Held []string
}

// hostPackages is the package state of one host.
type hostPackages struct {
	repository *Repository
	name       string // of the host, for the repository's globs
	faults     PackageFaults
	installed  map[string]installation // packages without an entry have their base version
	defects    []Defect                // of this host alone
	drawn      []string                // see drawDefect

	offered      *packages.Set
	transactions []transaction // oldest first

	// listed is the last result of host.updates. It holds for one revision of the repository, until expires.
	listed   wire.Updates
	revision int
	expires  time.Duration
}

type installation struct {
	version string
	at      time.Duration
}

// transaction is what one order changes on a host.
type transaction struct {
	nonce, rollout string
	changes        []change
}

type change struct {
	packages.Package
	old     string
	applied bool
}

func (p *hostPackages) mirror(now time.Time) mirror {
	return mirror{p.repository, p.name, cmp.Or(p.faults.StaleSince, now).Add(-p.faults.Lag)}
}

// version returns the installed version of a package, or "" if the host lacks it.
func (p *hostPackages) version(name string) string {
	if i, updated := p.installed[name]; updated {
		return i.version
	}
	return mirror{Repository: p.repository, host: p.name}.base(name)
}

func (p *hostPackages) older(name, than string) bool {
	has := p.version(name)
	return has != "" && p.repository.Format.Compare(has, than) < 0
}

// pending returns the host's updates, and when its mirror gets the next release, or the zero time.
func (p *hostPackages) pending(now time.Time) (l *packages.List, next time.Time) {
	m := p.mirror(now)
	l = &packages.List{Platform: m.Platform, Format: m.Format, Kernel: m.Kernel}
	for _, name := range m.names {
		r, coming := m.newest(name)
		if coming != nil && p.faults.StaleSince.IsZero() && (next.IsZero() || coming.At.Add(p.faults.Lag).Before(next)) {
			next = coming.At.Add(p.faults.Lag)
		}
		if r != nil && p.older(name, r.Version) {
			l.Updates = append(l.Updates, packages.Update{Package: r.Package, Installed: p.version(name), Security: r.Security,
				Advisories: r.Advisories, Held: slices.Contains(p.faults.Held, name)})
		}
	}
	return l, next
}

// maxSharedLists bounds a shard's cache of lists.
const maxSharedLists = 1000

// updates returns what a host reports of its pending updates. Hosts in the same state share one list.
func (h *host) updates(s *shard, now time.Duration) wire.Updates {
	p := h.pkgs
	if p == nil {
		return wire.Updates{}
	}
	if p.revision == p.repository.revision && now < p.expires {
		return p.listed
	}
	list, next := p.pending(s.at(now))
	if a := s.w.archive; a != nil {
		list.Kernel = a.newestKernel(h.group)
	}
	if p.revision, p.expires = p.repository.revision, forever; !next.IsZero() {
		p.expires = next.Sub(s.w.start)
		s.schedule(p.expires, h, evWake)
	}
	if s.lists == nil || len(s.lists) > maxSharedLists {
		s.lists = map[string]wire.Updates{}
	}
	digest := list.Digest()
	if _, known := s.lists[digest]; !known {
		s.lists[digest] = wire.Updates{Digest: digest, List: list}
	}
	if p.listed = s.lists[digest]; !p.faults.StaleSince.IsZero() {
		p.listed.Code, p.listed.Error = reason.StaleUpdateList, "apt-get update: the mirror is unreachable"
	}
	return p.listed
}

// offer hands a host the set that comes with its orders, if any.
func (h *host) offer(set *packages.Set) {
	if set != nil && h.pkgs != nil {
		h.pkgs.offered = set
	}
}

// install puts a version on the host, and wakes the agent when a defect of that version begins to show.
func (h *host) install(s *shard, name, version string, now time.Duration) {
	p := h.pkgs
	if p.installed == nil {
		p.installed = map[string]installation{}
	}
	p.installed[name], p.expires = installation{version, now}, 0
	if at := p.breaksAt(name); at != never {
		s.schedule(at, h, evWake)
	}
}

// breaksAt returns when the installed version of a package starts to fail the health checks, or never.
func (p *hostPackages) breaksAt(name string) time.Duration {
	at, i := never, p.installed[name]
	if i.version == (mirror{Repository: p.repository, host: p.name}).base(name) {
		return at
	}
	for _, defects := range [][]Defect{p.repository.defects, p.defects} {
		for _, d := range defects {
			if d.Name == name && Match(d.Version, i.version) && Match(d.Hosts, p.name) {
				at = min(at, i.at+d.After)
			}
		}
	}
	return at
}

// broken reports whether a bad package makes the host fail its health checks.
func (h *host) broken(now time.Duration) bool {
	p := h.pkgs
	if p == nil || len(p.repository.defects)+len(p.defects) == 0 {
		return false
	}
	for name := range p.installed {
		if p.breaksAt(name) <= now {
			return true
		}
	}
	return false
}

// hasSet reports whether the host has a package that the rollout installed.
func (h *host) hasSet(r *rollout.Rollout) bool {
	return h.pkgs != nil && r != nil && slices.ContainsFunc(h.pkgs.transactions, func(t transaction) bool { return t.rollout == r.ID && t.applied() })
}

func (t transaction) applied() bool {
	return slices.ContainsFunc(t.changes, func(c change) bool { return c.applied })
}

// transaction returns that of an install order, or nil.
func (p *hostPackages) transaction(nonce string) *transaction {
	for i := range p.transactions {
		if p.transactions[i].nonce == nonce {
			return &p.transactions[i]
		}
	}
	return nil
}

// prepareUpdate completes the result of a Prepare for a packages order.
func (h *host) prepareUpdate(s *shard, a converge.Action, now time.Duration) {
	order, err := packages.ParseOrder(a.Object)
	p, ready := h.pkgs, &h.m.ready
	switch {
	case err != nil:
	case order.Undo:
		err = p.checkUndo(h.j.Installed[converge.Undoable(h.j.Installed, order):])
	case p == nil || p.offered == nil || p.offered.Digest() != order.Set:
		s.fail("host %s: the server did not send the set of %s", h.id, a.Object)
	default:
		t := transaction{nonce: a.Nonce, rollout: h.j.Desired.Rollout}
		t.changes, err = p.resolve(s.at(now))
		ready.Update.Nothing = err == nil && len(t.changes) == 0
		p.transactions = append(slices.DeleteFunc(p.transactions, func(t transaction) bool {
			return !slices.ContainsFunc(h.j.Installed, func(i converge.InstalledSet) bool { return i.Nonce == t.nonce })
		}), t)
	}
	if err != nil {
		ready.Not = err.Error()
	}
}

// resolve returns what the offered set changes.
func (p *hostPackages) resolve(now time.Time) (changes []change, err error) {
	for _, wanted := range p.offered.Packages {
		switch {
		case !p.older(wanted.Name, wanted.Version) || slices.Contains(p.faults.Held, wanted.Name):
		case p.faults.DiskFull:
			return nil, errors.New("not enough free space in /var")
		case !p.mirror(now).offers(wanted):
			return nil, fmt.Errorf("%s is not in the host's archives", wanted)
		default:
			changes = append(changes, change{Package: wanted, old: p.version(wanted.Name)})
		}
	}
	return changes, nil
}

// checkUndo returns why the first of the sets cannot be undone. The others were installed after it.
func (p *hostPackages) checkUndo(sets []converge.InstalledSet) error {
	for _, later := range sets[1:] {
		for _, c := range p.transaction(later.Nonce).changes {
			if c.applied && slices.ContainsFunc(p.transaction(sets[0].Nonce).changes, func(d change) bool { return d.applied && d.Name == c.Name }) {
				return fmt.Errorf("a later update (set %.8s) changed %s again; revert that one first", later.Set, c.Name)
			}
		}
	}
	return nil
}

// stepUpdate ends a step of an update, and returns what still runs replaced code.
func (h *host) stepUpdate(s *shard, u converge.Update, now time.Duration) (x converge.Outdated, err error) {
	p := h.pkgs
	if u.Step != converge.StepChange || p == nil {
		return x, nil
	}
	if u.Undo && p.faults.UndoFails || !u.Undo && p.faults.InstallFails {
		return x, errors.New("dpkg exited with status 1")
	}
	t := p.transaction(u.Of.Nonce)
	for i := range t.changes {
		c := &t.changes[i]
		if c.applied != u.Undo {
			continue
		}
		version := c.old
		if c.applied = !u.Undo; c.applied {
			version = c.Version
			h.drawDefect(s, c.Name, version)
		}
		h.install(s, c.Name, version, now)
		x.Reboot = x.Reboot || c.Name == "libc6"
	}
	if !u.Undo {
		s.reached(h, now)
	}
	x.Restart = []string{"app.service"}
	return x, nil
}
