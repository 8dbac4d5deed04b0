package remedy

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Fleet is what a plan is made from. Plans change none of it.
type Fleet struct {
	State     *state.State
	Inventory *inventory.Inventory
	Now       time.Time
}

type host = inventory.HostStatus

// Error is a request that has no plan.
type Error struct {
	Code         reason.Code
	Reason, Hint string
}

func (e *Error) Error() string { return e.Reason }

// selected returns the hosts with an agent that a selector matches, sorted by name. It fails if there are none.
func (f Fleet) selected(sel fleet.Selector) (hosts []*host, _ error) {
	var others []fleet.Labels
	for _, id := range f.Inventory.Hosts() {
		h := f.Inventory.Host(id)
		switch {
		case eligible.Agentless(h) != nil || f.State.Host(id).Gone != "":
		case sel.Matches(h.Labels):
			hosts = append(hosts, h)
		default:
			others = append(others, h.Labels)
		}
	}
	if len(hosts) == 0 {
		why, hint := command.Nobody(sel, others)
		return nil, &Error{reason.NoMatchingHosts, why, hint}
	}
	slices.SortStableFunc(hosts, func(a, b *host) int { return cmp.Compare(a.Name, b.Name) })
	return hosts, nil
}

func (f Fleet) list(h *host) *packages.List { return f.Inventory.Updates.List(h.Report.Updates.Digest) }

func (f Fleet) installed(h *host) *packages.Installed {
	return f.Inventory.Updates.Installed(h.Report.Updates.InstalledDigest)
}

// actingIn returns the ID of the rollout whose order a host is carrying out, or "".
func (f Fleet) actingIn(h *host) string {
	if d := f.State.Decided(h.ID); d != nil && d.Phase.Acting() {
		return d.Rollout
	}
	return ""
}

// down reports whether a host is out of service, and no rollout is about to bring it back.
func (f Fleet) down(h *host) bool {
	return f.actingIn(h) == "" && (h.Offline(f.Now) || h.SaysOut())
}

// picks caches the updates of picks, which many hosts share.
type picks map[state.Install][]packages.Release

func (c picks) of(r *rollout.Rollout, pick packages.Pick) []packages.Release {
	key := state.Install{Rollout: r.ID, Pick: pick}
	if _, known := c[key]; !known {
		c[key] = pick.In(r.AllSets()).Releases()
	}
	return c[key]
}

const (
	// maxNames is the size of an api.HostSample.
	maxNames = 5
	// maxLeft limits the reasons in a plan, because hosts write parts of them.
	maxLeft = 50
)

func addHost(to *api.HostSample, h *host) {
	to.Count++
	if len(to.Names) < maxNames {
		to.Names = append(to.Names, h.Name)
	}
}

func describe(hosts api.HostSample) string {
	return fmt.Sprintf("%s (%s)", fleet.Count(hosts.Count), humanize.List(hosts.Names, 3, hosts.Count))
}

// leave adds a host to the group of its reason.
func leave(all *[]api.LeftHosts, h *host, code reason.Code, why string) *api.LeftHosts {
	same := func(l api.LeftHosts) bool { return l.Code == string(code) && l.Why == why }
	if len(*all) >= maxLeft && !slices.ContainsFunc(*all, same) {
		why = "other reasons with the code " + string(code)
	}
	i := slices.IndexFunc(*all, same)
	if i < 0 {
		i, *all = len(*all), append(*all, api.LeftHosts{Code: string(code), Why: why})
	}
	addHost(&(*all)[i].Hosts, h)
	return &(*all)[i]
}

// appendNew appends the values that a list lacks.
func appendNew[T comparable](list []T, values ...T) []T {
	for _, v := range values {
		if !slices.Contains(list, v) {
			list = append(list, v)
		}
	}
	return list
}

func some(names []string) string { return humanize.List(names, 3, len(names)) }
