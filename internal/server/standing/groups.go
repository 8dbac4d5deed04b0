package standing

import (
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/needs"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// groupHosts puts each host into the group of its situation.
func (r *report) groupHosts() {
	if r.groupOf = make([]*group, len(r.hosts)); len(r.hosts) == 0 {
		return
	}
	policies, acceptances := r.fleet.Policies.Parse(), indexAcceptances(r.fleet.Acceptances())
	r.hasPolicies = slices.ContainsFunc(policies, updatesPackages)
	indexes, sets, awaited := map[string]*group{}, map[history.Needs]int{}, awaitedCache{}
	var key []byte
	var selecting []*needs.Policy
	var accepting []*needs.Acceptance
	for i := range r.hosts {
		h := &r.hosts[i]
		awaits := awaited.of(h)
		key, selecting, accepting = awaits.appendKey(key[:0]), selecting[:0], acceptances.appendOf(accepting[:0], h)
		for _, p := range policies {
			if key = append(key, 0); p.Select.Matches(h.labels) {
				key[len(key)-1], selecting = 1, append(selecting, p)
			}
		}
		for _, a := range accepting {
			key = append(append(key, a.ID...), 0)
		}
		key = h.appendKey(key, r.fleet.Now, sets)
		g := indexes[string(key)]
		if g == nil {
			g = r.newGroup(h, selecting, accepting, awaits)
			indexes[string(key)], r.groups = g, append(r.groups, g)
		}
		g.add(h)
		r.groupOf[i] = g
	}
}

func updatesPackages(p *needs.Policy) bool { return p.Target.Action == policy.Packages }

func (r *report) newGroup(h *host, policies []*needs.Policy, acceptances []*needs.Acceptance, awaits awaiting) *group {
	g := &group{list: h.list, first: h.name, Situation: needs.Situation{Host: *h.Host, Common: r.fleet.Common, Acceptances: slices.Clone(acceptances),
		Patches: r.fleet.Patches[h.Kernel], NeedsReboot: awaits.reboot, NeedsRestart: awaits.restart, Services: awaits.services, Listeners: awaits.listeners}}
	if h.services != nil {
		g.Described, g.Drained = true, h.services.Drained
	}
	g.Lacking, g.Joined = h.Lacking, h.Joined
	g.Waits = slices.Clone(h.Waits)
	for _, p := range policies {
		if updatesPackages(p) {
			g.Policies = append(g.Policies, p)
		} else {
			g.Others = append(g.Others, p)
		}
	}
	return g
}

// add adds a host. Each time of a group is the earliest among its hosts.
func (g *group) add(h *host) {
	if h.Joined.Before(g.Joined) {
		g.Joined = h.Joined
	}
	g.Pending = earlier(g.Pending, h.Pending)
	for i, w := range h.Waits {
		g.Waits[i].Since = earlier(g.Waits[i].Since, w.Since)
	}
	addHost(&g.hosts, h.name)
	g.ids = append(g.ids, string(h.id))
}

// awaiting is what installed updates wait for.
type awaiting struct {
	reboot, restart bool
	services        []restart.Service
	// listeners is the result of needs.LoadedByListeners, and listenersKey tells its values apart.
	listeners    map[string]string
	listenersKey uint64
	// id numbers the distinct lists of services.
	id int
}

// appendKey tells hosts apart by their services only if a need can depend on those.
func (a awaiting) appendKey(key []byte) []byte {
	key = binary.AppendUvarint(key, a.listenersKey)
	switch {
	case a.reboot:
		return binary.AppendVarint(key, int64(-a.id))
	case a.restart:
		return binary.AppendVarint(key, int64(a.id))
	}
	return append(key, 0)
}

var keySeed = maphash.MakeSeed()

// awaitedCache classifies each list of services once, because that is slow.
type awaitedCache map[awaitedKey]awaiting

type awaitedKey struct {
	services *wire.Services
	stale    string
}

func (c awaitedCache) of(h *host) awaiting {
	p := h.pending
	key := awaitedKey{h.services, strings.Join(p.Restart, "\n")}
	a, known := c[key]
	if !known {
		r := wire.Report{Services: h.services, Pending: wire.Pending{Restart: p.Restart}}
		a = awaiting{reboot: r.Pending.NeedsReboot(), services: r.RunningServices(), id: len(c) + 1}
		a.restart = slices.ContainsFunc(a.services, func(s restart.Service) bool {
			return s.Due() && (!a.reboot || restart.Default(s.Unit) != reason.RestartByReboot)
		})
		a.listeners = needs.LoadedByListeners(a.services)
		a.listenersKey = maphash.String(keySeed, fmt.Sprint(a.listeners)) // fmt sorts the keys
		c[key] = a
	}
	p.Restart = nil
	a.reboot = a.reboot || p.NeedsReboot()
	return a
}

// acceptanceIndex finds the acceptances of a host without trying those of single other hosts.
type acceptanceIndex struct {
	byHost map[fleet.HostID][]*needs.Acceptance
	others []*needs.Acceptance
}

func indexAcceptances(all []*needs.Acceptance) acceptanceIndex {
	x := acceptanceIndex{byHost: map[fleet.HostID][]*needs.Acceptance{}}
	for _, a := range all {
		if id, single := strings.CutPrefix(a.Select, "host="); single && !strings.ContainsAny(id, ",=| ") {
			x.byHost[fleet.HostID(id)] = append(x.byHost[fleet.HostID(id)], a)
		} else {
			x.others = append(x.others, a)
		}
	}
	return x
}

func (x acceptanceIndex) appendOf(to []*needs.Acceptance, h *host) []*needs.Acceptance {
	for _, a := range x.others {
		if a.Hosts.Matches(h.labels) {
			to = append(to, a)
		}
	}
	return append(to, x.byHost[h.id]...)
}
