package remedy

import (
	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// maxHostBlocks bounds the entries of single hosts in the list of blocks. Status counts them all.
const maxHostBlocks = 100

// AddHostBlocks adds each pending update that has failed on one of the hosts, unless another block keeps it from that host.
func AddHostBlocks(all []api.Block, f Fleet, hosts []fleet.HostID) []api.Block {
	if len(all) >= maxHostBlocks {
		return all
	}
	blocks := f.State.Blocks()
	for _, id := range hosts {
		h, rejected := f.Inventory.Host(id), f.State.Host(id).Rejected
		if h == nil || len(rejected)+len(h.Report.Updates.LeftOut) == 0 {
			continue
		}
		l, on := f.Inventory.Updates.List(h.Report.Updates.Digest), api.Block{Select: "host=" + string(id), Host: f.Inventory.Name(id)}
		for _, own := range eligible.OwnBlocks(l, h.Report.Updates.LeftOut) {
			b := on
			b.Name, b.Package, b.Since, b.OwnBlock = string(own.Release), own.Release.Source(), f.Now, true
			b.Reason = "blocked by the host itself: " + own.Detail
			if no := f.State.Decided(id).Rejection(own.Release); no != nil {
				b.Since = no.At
			}
			all = append(all, withVerdict(b, own.Evidence, 0, verdict.Operator))
		}
		for _, no := range rejected {
			_, covered := blocks.Keeps(h.Peers, blocks.Local.ScopesOf(h.Labels), no.Release, packages.Package{})
			if no.Own || no.At.IsZero() || covered || !eligible.Lacks(l, no.Release) {
				continue
			}
			b := on
			b.Name, b.Package, b.Rollout, b.Since, b.Reason = string(no.Release), no.Release.Source(), no.Rollout, no.At, state.FirstLine(no.Reason)
			all = append(all, withVerdict(b, no.Evidence, no.Tries-1, no.In(nil).NextTry()))
		}
		if len(all) >= maxHostBlocks {
			return all[:maxHostBlocks]
		}
	}
	return all
}

// withVerdict returns a block with what some evidence shows, if there is any.
func withVerdict(b api.Block, e verdict.Evidence, tries int, next verdict.Try) api.Block {
	if e == (verdict.Evidence{}) {
		return b
	}
	b.Verdict, b.Proof, b.Tries = string(e.Verdict()), e.Proof(), tries
	if e.Verdict() == verdict.Suspected {
		b.NextTry = string(next)
	}
	return b
}
