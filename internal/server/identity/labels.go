package identity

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
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/refusal"
)

// LabelRequest is the label of a new machine that has no place in the fleet yet. It names the request that it was made for.
const LabelRequest = "replacement"

// LabelHosts binds labels to the selected hosts. It returns those that changed.
func (s *Manager) LabelHosts(ctx context.Context, who audit.Actor, sel fleet.Selector, l api.LabelChange) ([]fleet.HostID, error) {
	if err := cmp.Or(CheckLabelling(l), s.checkShard(l.Set)); err != nil {
		return nil, err
	}
	next := map[fleet.HostID]fleet.Labels{}
	err := s.loop.WalkTargets(ctx, sel, "label hosts", func(_ *loop.Fleet, h *contact.Host) {
		if labels := relabelled(h, l); !maps.Equal(labels, h.Registration().Labels) {
			next[h.ID()] = labels
		}
	})
	if err != nil {
		return nil, err
	}
	ids := slices.Sorted(maps.Keys(next))
	for _, id := range ids {
		err := s.auditor.Act(ctx, who, "host.label", string(id), func() (string, error) {
			return "labels " + next[id].String(), s.ChangeHost(ctx, id, func(r *enrol.Registration) { r.Labels = next[id] })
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
		return refusal.New(reason.InvalidRequest, "use KEY=VALUE to set a label, KEY- to remove one, or --accept KEY", "cannot label hosts: no labels given")
	}
	if len(keys) > maxLabelled {
		return refusal.New(reason.InvalidRequest, "", "cannot label hosts: %d labels given (limit: %d)", len(keys), maxLabelled)
	}
	if slices.Contains(keys, "host") {
		return refusal.New(reason.InvalidRequest, "", "cannot label hosts: the label \"host\" is reserved for the host ID")
	}
	if err := cmp.Or(wire.CheckLabels(l.Set), fleet.Labels(l.Set).Check()); err != nil {
		return refusal.New(reason.InvalidRequest, "", "cannot label hosts: %v", err)
	}
	return nil
}

// relabelled is what the host is selected by afterwards.
func relabelled(h *contact.Host, l api.LabelChange) fleet.Labels {
	labels := fleet.Labels{}
	maps.Copy(labels, h.Registration().Labels)
	for _, k := range l.Accept {
		if v, ok := h.Status().Report.Labels[k]; ok {
			labels[k] = v
		}
	}
	maps.Copy(labels, l.Set)
	maps.DeleteFunc(labels, func(k, _ string) bool { return slices.Contains(l.Remove, k) })
	return labels
}

// checkClaims refuses keys that no host may ever name itself.
func checkClaims(keys []string) error {
	if slices.Contains(keys, LabelRequest) {
		return refusal.New(reason.InvalidRequest, "", "hosts cannot be allowed to set their own %s label", LabelRequest)
	}
	if slices.Contains(keys, inventory.LabelReplaces) {
		return refusal.New(reason.InvalidRequest, fmt.Sprintf("set it in the token: --label %s=HOST", inventory.LabelReplaces), "hosts cannot be allowed to set their own %s label", inventory.LabelReplaces)
	}
	return nil
}

// SetMode raises or lowers how far the selected hosts may go. It returns the
// hosts that were changed. The ceiling on the host itself still holds.
func (s *Manager) SetMode(ctx context.Context, who audit.Actor, sel fleet.Selector, mode fleet.Mode) ([]fleet.HostID, error) {
	if mode != fleet.ModeObserve && mode != fleet.ModeAct {
		return nil, refusal.New(reason.InvalidRequest, "", "invalid mode %q: expected observe or act", mode)
	}
	var ids []fleet.HostID
	err := s.loop.WalkTargets(ctx, sel, "set mode", func(_ *loop.Fleet, h *contact.Host) {
		if h.Registration().Mode != mode {
			ids = append(ids, h.ID())
		}
	})
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		err := s.auditor.Act(ctx, who, "host.mode", string(id), func() (string, error) {
			return string(mode), s.ChangeHost(ctx, id, func(r *enrol.Registration) { r.Mode = mode })
		})
		if err != nil {
			return nil, err
		}
	}
	return ids, s.loop.Edit(ctx, func(f *loop.Editor) { f.Roster.Nudge(ids...) })
}

// checkShard refuses labels that would put a host into another shard.
func (s *Manager) checkShard(l fleet.Labels) error {
	own := s.shard
	if value, named := l[own.Label()]; own != "" && named && value != own.Value() {
		return refusal.New(reason.WrongShard, "join the host to a server of that shard; run \"afloat status\" to list the shards", "cannot give a host in shard %s the label %s=%s, which belongs to another shard", own, own.Label(), value)
	}
	return nil
}
