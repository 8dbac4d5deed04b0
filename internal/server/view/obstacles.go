package view

import (
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/needs"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// RolloutObstacles converts the updates of a rollout that did not go in.
func RolloutObstacles(all []explain.Obstacle) []api.UpdateObstacle {
	const maxNames = 5
	return each(all, func(o explain.Obstacle) api.UpdateObstacle {
		return api.UpdateObstacle{Code: string(o.Code), Detail: o.Detail, Updates: Releases(o.Updates),
			Hosts: api.HostSample{Count: len(o.Hosts), Names: o.Hosts[:min(len(o.Hosts), maxNames)]}}
	})
}

// Obstacles returns the labels of the reasons why hosts do not get a package, such as "blocked" or
// "left out on 2". It returns "" if there are none. Holds are not among them, as p.Held counts those.
func Obstacles(p api.PendingPackage) string {
	var kinds []needs.Kind
	hosts := map[needs.Kind]int{}
	for _, o := range p.Obstacles {
		kind := needs.KindOf(reason.Code(o.Code))
		if hosts[kind] += o.Hosts.Count; kind != needs.Held && !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
		}
	}
	labels := make([]string, len(kinds))
	for i, kind := range kinds {
		if labels[i] = string(kind); hosts[kind] < p.Hosts.Count {
			labels[i] = fmt.Sprintf("%s on %d", kind, hosts[kind])
		}
	}
	return strings.Join(labels, ", ")
}

// ObstacleText describes an obstacle in one line, without its updates and hosts.
func ObstacleText(o api.UpdateObstacle) string {
	kind := needs.KindOf(reason.Code(o.Code))
	text := string(kind)
	if reason.Code(o.Code) == reason.RuleUpdateSymptom {
		text = string(verdict.Suspected)
	}
	switch {
	case o.Detail == "":
		o.Detail = o.Code
	case kind == needs.Held || kind == needs.Excluded: // the detail starts with the label
		return o.Detail
	}
	if o.Rollout != "" {
		text += " in rollout " + o.Rollout
	}
	return text + ": " + o.Detail
}
