package server

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

const (
	mostCells  = 2000 // hosts that are shown one by one
	mostGroups = 500
)

// places are the labels by which people know their way about a fleet, the first that hosts have is taken.
func places() []string {
	return []string{"rack", "zone", "topology.kubernetes.io/zone", "row", "room", "datacenter", "dc", "region", "cluster", "service", "tier", "hardware"}
}

// Spread says where in the fleet a rollout has got to, by the values of a label; "" picks one.
func (s *Server) Spread(ctx context.Context, id, by string) (api.Spread, error) {
	return look(ctx, s, func(o *owner) (api.Spread, error) {
		out := api.Spread{By: by, Labels: []string{}, Groups: []api.SpreadGroup{}}
		r := o.state.Rollout(id)
		if r == nil { // it is over for good
			return out, nil
		}
		var members []api.RolloutHost
		_ = o.safely(func() { members, _ = o.follow(r, 0, s.clock.Now()) }) // the page must still offer abort and revert
		out.Labels = o.placesOf(members)
		if out.By == "" && len(out.Labels) > 0 {
			out.By = out.Labels[0]
		}
		groups := map[string]*api.SpreadGroup{}
		for _, m := range members {
			value := ""
			if h := o.hosts[fleet.HostID(m.ID)]; h != nil && out.By != "" {
				value = h.labels[out.By]
			}
			g := groups[value]
			if g == nil {
				g = &api.SpreadGroup{Value: value, Phases: map[string]int{}}
				groups[value] = g
			}
			g.Hosts++
			g.Phases[string(m.Phase)]++
			if len(members) <= mostCells {
				g.Cells = append(g.Cells, api.Cell{Name: m.Name, Phase: m.Phase, PhaseLabel: m.PhaseLabel})
			}
		}
		for _, g := range groups {
			slices.SortFunc(g.Cells, func(a, b api.Cell) int { return strings.Compare(a.Name, b.Name) })
			out.Groups = append(out.Groups, *g)
		}
		slices.SortFunc(out.Groups, func(a, b api.SpreadGroup) int { return cmp.Or(strings.Compare(a.Value, b.Value), b.Hosts-a.Hosts) })
		out.Groups = out.Groups[:min(len(out.Groups), mostGroups)]
		return out, nil
	})
}

// placesOf are the labels that say where hosts are, of those that any of them has.
func (o *owner) placesOf(members []api.RolloutHost) []string {
	have := map[string]bool{}
	for _, m := range members {
		if h := o.hosts[fleet.HostID(m.ID)]; h != nil {
			for key, value := range h.labels {
				have[key] = have[key] || value != ""
			}
		}
	}
	return slices.DeleteFunc(places(), func(key string) bool { return !have[key] })
}
