package cluster

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// Crowded says whether a host is to leave the server by which it has asked for another of its
// servers. After an upgrade, or when one is added, they would else all stay where they are.
func (m *ClusterNode) Crowded(reply string, its *wire.Servers) bool {
	if its == nil {
		return false
	}
	via, _, _ := strings.Cut(strings.TrimPrefix(reply, backPrefix), ".")
	here, all := 0, []int{}
	for _, one := range m.peers.list(time.Now()) {
		if one.Away || len(one.NATS) == 0 || !slices.Contains(its.NATS, one.NATS[0]) {
			continue
		}
		if all = append(all, one.Connected); one.Node == via {
			here = one.Connected
		}
	}
	return rand.Float64() < shareToMove(here, all)
}

// shareToMove is the share of a server's hosts that leave it each time that they ask: a fifth at
// most, and none while it has little more than its part.
func shareToMove(here int, all []int) float64 {
	sum := 0
	for _, n := range all {
		sum += n
	}
	part := float64(sum) / float64(max(1, len(all)))
	if float64(here) <= 1.2*part+1 {
		return 0
	}
	return min(0.2, 1-part/float64(here))
}
