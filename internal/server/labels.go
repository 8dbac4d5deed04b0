package server

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// LabelHosts binds labels to the selected hosts. It returns those that changed.
func (s *Server) LabelHosts(ctx context.Context, who audit.Actor, sel fleet.Selector, l api.LabelChange) ([]fleet.HostID, error) {
	if err := cmp.Or(CheckLabelling(l), s.checkShard(l.Set)); err != nil {
		return nil, err
	}
	next := map[fleet.HostID]fleet.Labels{}
	err := s.walkTargets(ctx, sel, "label hosts", func(_ *owner, h *host) {
		if labels := h.relabelled(l); !maps.Equal(labels, h.reg.Labels) {
			next[h.reg.Host] = labels
		}
	})
	if err != nil {
		return nil, err
	}
	ids := slices.Sorted(maps.Keys(next))
	for _, id := range ids {
		err := s.act(ctx, who, "host.label", string(id), func() (string, error) {
			return "labels " + next[id].String(), s.changeHost(ctx, id, func(r *enrol.Registration) { r.Labels = next[id] })
		})
		if err != nil {
			return nil, err
		}
	}
	return ids, nil
}

// maxLabelled is how many labels one command changes: each is looked up for each host.
const maxLabelled = 64

// CheckLabelling refuses a change of labels that is empty or invalid.
func CheckLabelling(l api.LabelChange) error {
	keys := slices.Concat(slices.Collect(maps.Keys(l.Set)), l.Remove, l.Accept)
	if len(keys) == 0 {
		return refuse(reason.InvalidRequest, "use KEY=VALUE to set a label, KEY- to remove one, or --accept KEY", "cannot label hosts: no labels given")
	}
	if len(keys) > maxLabelled {
		return refuse(reason.InvalidRequest, "", "cannot label hosts: %d labels given (limit: %d)", len(keys), maxLabelled)
	}
	if slices.Contains(keys, "host") {
		return refuse(reason.InvalidRequest, "", "cannot label hosts: the label \"host\" is reserved for the host ID")
	}
	if err := cmp.Or(wire.CheckLabels(l.Set), fleet.Labels(l.Set).Check()); err != nil {
		return refuse(reason.InvalidRequest, "", "cannot label hosts: %v", err)
	}
	return nil
}

// relabelled is what the host is selected by afterwards.
func (h *host) relabelled(l api.LabelChange) fleet.Labels {
	labels := fleet.Labels{}
	maps.Copy(labels, h.reg.Labels)
	for _, k := range l.Accept {
		if v, ok := h.status.Report.Labels[k]; ok {
			labels[k] = v
		}
	}
	maps.Copy(labels, l.Set)
	maps.DeleteFunc(labels, func(k, _ string) bool { return slices.Contains(l.Remove, k) })
	return labels
}

// checkClaims refuses keys that no host may ever name itself.
func checkClaims(keys []string) error {
	if slices.Contains(keys, labelRequest) {
		return refuse(reason.InvalidRequest, "", "hosts cannot be allowed to set their own %s label", labelRequest)
	}
	if slices.Contains(keys, inventory.LabelReplaces) {
		return refuse(reason.InvalidRequest, fmt.Sprintf("set it in the token: --label %s=HOST", inventory.LabelReplaces), "hosts cannot be allowed to set their own %s label", inventory.LabelReplaces)
	}
	return nil
}
