package hosthistory

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Holder is a host that has a version of a package or patch, with the change that brought it.
type Holder struct {
	Host     fleet.HostID
	HostName string
	Item     api.HistoryItem
	Since    time.Time
	Rollout  string
}

// Holders returns, for each enrolled host in the context's scope, the last change to one of some
// names that the host still has, newest first. Names are those of api.HistoryQuery.Package.
func (s *Service) Holders(ctx context.Context, names ...string) (holders []Holder, err error) {
	if names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == "" }); len(names) == 0 {
		return nil, nil
	}
	// gone has the versions that later steps have replaced or removed, and restored those that an undo has brought back.
	type version struct{ host, name, arch, version string }
	var (
		gone, restored = map[version]bool{}, map[version]bool{}
		found          = map[string]bool{}
	)
	err = s.scan(ctx, query{names: names, until: math.MaxInt64, newestFirst: true}, func(m *match) bool {
		for i := len(m.Items) - 1; i >= 0 && !found[m.Host]; i-- {
			x := m.Items[i]
			from, to := version{m.Host, x.Name, x.Arch, x.From}, version{m.Host, x.Name, x.Arch, x.To}
			kept := x.To != "" && (restored[to] || !gone[to])
			if brought := (api.HistoryItem{Kind: x.Kind, Name: x.Name, Source: x.Source, To: x.To}); kept && !x.Undo && named(&brought, names) {
				found[m.Host] = true
				holders = append(holders, Holder{fleet.HostID(m.Host), m.HostName, x, m.Time, m.Rollout})
				break
			}
			gone[from], restored[to] = true, kept
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	return s.enrolled(ctx, holders)
}

func (s *Service) enrolled(ctx context.Context, holders []Holder) (kept []Holder, _ error) {
	for some := range slices.Chunk(holders, segmentEntries) {
		ids := make([]fleet.HostID, len(some))
		for i := range some {
			ids[i] = some[i].Host
		}
		enrolled, err := s.cfg.Hosts.SelectHosts(ctx, fleet.Selector{}, ids)
		if err != nil {
			return nil, err
		}
		kept = append(kept, slices.DeleteFunc(some, func(h Holder) bool { return !enrolled[h.Host] })...)
	}
	return kept, nil
}
