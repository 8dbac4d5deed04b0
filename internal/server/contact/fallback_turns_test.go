package contact

import (
	"fmt"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

func TestLargeFleetIsNumberedBesideTheLoop(t *testing.T) {
	hostN := func(i int) fleet.HostID { return fleet.HostID(fmt.Sprint("h", i)) }
	hosts, now := map[fleet.HostID]*Host{}, time.Now()
	for i := range maxSortedInLoop + 1 {
		h := &Host{}
		h.reg.Host, h.reg.Name = hostN(i), fmt.Sprintf("%05d", maxSortedInLoop-i)
		hosts[h.reg.Host] = h
	}
	var turns, prepared fallbackTurns
	prepared.prepare(hosts, now)
	for _, started := range []*fallbackTurns{&turns, &prepared} {
		if turn := started.of(hostN(0), hosts, now); turn != maxSortedInLoop+1 {
			t.Fatalf("after a start, the host with the last name has turn %d", turn)
		}
	}
	turns.sorted = make(chan map[fleet.HostID]uint32, 1) // a sort that has not finished
	if turn := turns.of(hostN(0), hosts, now.Add(time.Hour)); turn != maxSortedInLoop+1 {
		t.Errorf("during a sort, the host has turn %d instead of its old one", turn)
	}
	hosts[hostN(0)].reg.Name = "0"
	polltest.Until(t, "the renamed host's turn", func() bool { return prepared.of(hostN(0), hosts, now.Add(time.Hour)) == 1 })
}
