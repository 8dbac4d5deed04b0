package agent

import (
	"context"
	"encoding/json"

	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// followPackages keeps the list of pending updates current until ctx ends.
func (a *Agent) followPackages(ctx context.Context) {
	if a.o.Packages == nil {
		return
	}
	a.host.AwaitStartup(ctx)
	running, err := a.o.Machine.Kernel()
	if err != nil {
		a.o.Log.Warn("cannot list pending updates", "err", err)
		return
	}
	a.o.Packages.Follow(ctx, a.o.Timing.Look, running.Release, a.host.Stopped)
}

// askedOfPackages is what the server's last orders ask for, and whether it reads origins and binary packages.
type askedOfPackages struct {
	updates, installed, origins, binaries bool
	// sources are the installed packages with the digest sourcesOf, as a server that does not read binaries gets them.
	sourcesOf string
	sources   wire.Updates
	// plain is the list with the digest of, as a server that does not read origins gets it.
	of    string
	plain wire.Updates
	// The lists stay in every report until the server's next orders.
	listSize      encodedSize[packages.List]
	installedSize encodedSize[packages.Installed]
}

// encodedSize remembers the size of a value that never changes, in JSON.
type encodedSize[T packages.List | packages.Installed] struct {
	value *T
	size  int
}

// of returns the bytes that a value, which may be nil, adds to a report.
func (e *encodedSize[T]) of(value *T) int {
	const keySize = 16
	if value == nil {
		return 0
	}
	if value != e.value {
		data, _ := json.Marshal(value) // strings and booleans always encode
		e.value, e.size = value, keySize+len(data)
	}
	return e.size
}

// withoutOrigins returns the list and its digest for a released server.
func (k *askedOfPackages) withoutOrigins(u wire.Updates) (*packages.List, string) {
	if k.of != u.Digest {
		list := u.List.WithoutOrigins()
		k.of, k.plain = u.Digest, wire.Updates{List: list, Digest: list.Digest()}
	}
	return k.plain.List, k.plain.Digest
}

// withoutBinaries returns the installed packages and their digest for a released server.
func (k *askedOfPackages) withoutBinaries(u wire.Updates) (*packages.Installed, string) {
	if k.sourcesOf != u.InstalledDigest {
		in := u.Installed.WithoutBinaries()
		k.sourcesOf, k.sources = u.InstalledDigest, wire.Updates{Installed: in, InstalledDigest: in.Digest()}
	}
	return k.sources.Installed, k.sources.InstalledDigest
}

// addUpdates completes a report. It has a list only if the server asked for it. A report that is too large would
// not be delivered at all, so the lists go one by one, displace the left-out updates, and may themselves have to wait.
func (a *Agent) addUpdates(r *wire.Report) {
	if a.o.Packages == nil {
		return
	}
	all := a.o.Packages.PendingAfter(a.host.Journal.State.Plan)
	if !a.asked.origins && all.List != nil {
		all.List, all.Digest = a.asked.withoutOrigins(all)
	}
	if !a.asked.binaries && all.Installed != nil {
		all.Installed, all.InstalledDigest = a.asked.withoutBinaries(all)
	}
	if !a.asked.updates {
		all.List = nil
	}
	if !a.asked.installed {
		all.Installed = nil
	}
	if r.Updates = all; all.List == nil && all.Installed == nil && len(all.LeftOut) == 0 {
		return
	}
	choices := []wire.Updates{all, {List: all.List, LeftOut: all.LeftOut}, {List: all.List}, {LeftOut: all.LeftOut}, {}}
	if all.List == nil {
		choices = []wire.Updates{all, {Installed: all.Installed}, {LeftOut: all.LeftOut}, {}}
	}
	for _, less := range choices {
		r.Updates.List, r.Updates.Installed, r.Updates.LeftOut = nil, nil, less.LeftOut
		rest, _ := json.Marshal([]wire.Report{*r, a.head()}) // a report always encodes
		r.Updates.List, r.Updates.Installed = less.List, less.Installed
		if len(rest)+a.asked.listSize.of(less.List)+a.asked.installedSize.of(less.Installed) < wire.MaxMessage {
			return
		}
	}
}
