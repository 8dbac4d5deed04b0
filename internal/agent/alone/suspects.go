package alone

import (
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// maxSeparateTries bounds the orders that one run spends on suspects. More of them share an order.
const maxSeparateTries = 8

// triesOf divides the suspects that are due into orders. A search can tell apart those that fail while the
// host is drained, so they go together. Those that have failed in rotation, or with a lost network, go one after another.
func triesOf(blocks []update.Block) (tries [][]update.Block) {
	var together, apart []update.Block
	for _, b := range blocks {
		switch {
		case !b.Due():
		case b.FailedAfter > 0 || b.Code == reason.PackageSuspected || b.Evidence.Unlikely:
			apart = append(apart, b)
		default:
			together = append(together, b)
		}
	}
	if len(together) > 0 {
		tries = append(tries, together)
	}
	size := max(1, (len(apart)+maxSeparateTries-1)/maxSeparateTries)
	return slices.AppendSeq(tries, slices.Chunk(apart, size))
}

func blocksPackage(blocks []update.Block, p packages.Package) bool {
	return slices.ContainsFunc(blocks, func(b update.Block) bool { return slices.Contains(b.Packages, p) })
}

// trySuspects installs some suspects of an earlier run, and nothing else that they do not need.
func (r *runner) trySuspects(ctx context.Context, req Request, suspects []update.Block) error {
	req.Refresh = false
	others := slices.DeleteFunc(slices.Clone(r.blocks), func(b update.Block) bool { return slices.ContainsFunc(suspects, b.Same) })
	c, err := r.choose(ctx, req, others)
	if err != nil || c.Set == nil {
		return err
	}
	set := &packages.Set{Platform: c.Set.Platform, Dependencies: c.Set.Dependencies}
	for _, p := range c.Set.Packages {
		if blocksPackage(suspects, p) {
			set.Packages = append(set.Packages, p)
		} else {
			set.Dependencies = append(set.Dependencies, p)
		}
	}
	if len(set.Packages) == 0 {
		return nil
	}
	slices.SortFunc(set.Dependencies, packages.Package.Compare)
	o := r.installOrder(set)
	var names []string
	for _, b := range suspects {
		names, o.Watch = append(names, b.String()), max(o.Watch, 2*b.FailedAfter)
	}
	// A suspect that an undo has cured before needs only one more failure.
	o.Desired.Confirm = o.Desired.Confirm && slices.ContainsFunc(suspects, func(b update.Block) bool { return b.Evidence.Cures == 0 })
	r.say("trying " + humanize.List(names, 3, len(names)) + " again")
	return r.give(ctx, o)
}

// finding is what one order has found against some changes.
type finding struct {
	Code     reason.Code
	Detail   string
	Evidence verdict.Evidence
	// After is how long the host had been back in rotation, or 0.
	After time.Duration
}

// block keeps some changes from the host, each unit by itself. A finding against a suspect adds to the earlier ones.
func (r *runner) block(changes []pkgmgr.Change, f finding) error {
	seen := map[int]bool{}
	for _, c := range changes {
		if !seen[c.Unit] {
			seen[c.Unit] = true
			r.addBlock(update.BlockOf(pkgmgr.Transaction{Changes: changes}.Part([]int{c.Unit}).Changes), f)
		}
	}
	return update.WriteBlocks(r.State, r.blocks)
}

func (r *runner) addBlock(b update.Block, f finding) {
	b.Since, b.Code, b.Detail, b.FailedAfter = r.Now().UTC(), f.Code, wire.Line(f.Detail, wire.MaxLeftOutDetail), f.After
	b.Order = r.currentOrder()
	if i := slices.IndexFunc(r.blocks, b.Same); i >= 0 {
		switch old := r.blocks[i]; {
		case old.Order == b.Order && b.Order != "" && f.Code != reason.PackageBlocked: // the run was interrupted after it had stored this
			r.putBlock(old)
			return
		case old.Due():
			b.Tries, f.Evidence = old.Tries+1, old.Evidence.Then(f.Evidence)
		}
	}
	if f.Code != reason.PackageBlocked {
		b.Judge(f.Evidence)
	}
	r.putBlock(b)
}

func (r *runner) putBlock(b update.Block) {
	if i := slices.IndexFunc(r.blocks, b.Same); i >= 0 {
		r.blocks[i] = b // the order of the blocks is that in which they need each other
	} else {
		r.blocks = append(r.blocks, b)
	}
	r.run.Blocked = append(slices.DeleteFunc(r.run.Blocked, b.Same), b)
}

// noteUndo adds to the suspects of a failure in rotation whether their undo has helped.
func (r *runner) noteUndo(install string, helped bool) error {
	for _, b := range slices.Clone(r.blocks) {
		if b.Order != install || b.FailedAfter == 0 {
			continue
		}
		e := b.Evidence
		if e.Persisted = !helped; helped {
			e.Cures = e.Failures
		}
		b.Judge(e)
		r.putBlock(b)
	}
	return update.WriteBlocks(r.State, r.blocks)
}

// acquit ends the suspicion against the updates that match. That against a kernel ends only once it has passed a boot.
func (r *runner) acquit(matches func(update.Block) bool) error {
	before := len(r.blocks)
	r.blocks = slices.DeleteFunc(r.blocks, func(b update.Block) bool {
		untried := b.Kernel != "" && b.Kernel != r.run.Kernel
		return b.Due() && !untried && matches(b)
	})
	if len(r.blocks) == before {
		return nil
	}
	return update.WriteBlocks(r.State, r.blocks)
}
