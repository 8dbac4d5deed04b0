package control

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// ingest takes in what hosts have reported: what they run, crashes, phases. A
// host stays unread until nothing more follows from it.
func (t *turn) ingest() {
	slices.Sort(t.Index.Unread)
	var left []int32
	for n, i := range t.Index.Unread {
		if t.full() || len(t.rec.Crashes) >= maxCrashes {
			left = append(left, t.Index.Unread[n:]...)
			break
		}
		if x := &t.Index.Hosts[i]; !t.faults.Focus(x.Rollout()) || t.ingestOne(x) {
			left = append(left, i)
		} else {
			t.Index.Hosts[i].Unread = false
		}
	}
	t.faults.Focus("")
	t.Index.Unread, t.Index.Examined = left, len(left)
	t.keepFirstKind()
}

// keepFirstKind leaves one kind of thing in the record, crashes first: the next turn finds the others.
func (t *turn) keepFirstKind() {
	all := t.rec
	t.rec = state.Record{Seq: all.Seq, At: all.At, Version: all.Version}
	switch {
	case len(all.Crashes) > 0:
		t.rec.Crashes = all.Crashes
	case len(all.Adopts) > 0:
		t.rec.Adopts = all.Adopts
	case len(all.Successions) > 0:
		t.rec.Successions = all.Successions
	case len(all.Drops) > 0:
		t.rec.Drops = all.Drops
	case len(all.Owes) > 0:
		t.rec.Owes = all.Owes
	case len(all.Updates) > 0:
		t.rec.Updates = all.Updates
	default:
		t.rec.Moves = all.Moves
	}
}

// ingestOne says whether something followed from the host's report.
func (t *turn) ingestOne(x *index.Host) bool {
	if x.Status.Report.Boot == "" {
		return false
	}
	before := len(t.rec.Crashes)
	t.ingestCrashes(x.Status)
	return len(t.rec.Crashes) > before || t.rejoins(x.Status, x.Decided) || t.ingestDown(x.Status, x.Decided) || t.standsIn(x.Status, x.Decided) || t.ingestPhase(x.Status, x.Decided) ||
		t.cutSoakFailed(x.Status, x.Decided) || t.ingestReturn(x.Status, x.Decided) || t.ingestAside(x.Status, x.Decided) ||
		t.ingestTrouble(x.Status, x.Decided) || t.ingestOwnBlocks(x.Status, x.Decided) || t.ingestHints(x.Status, x.Decided)
}

func (t *turn) ingestCrashes(seen *inventory.HostStatus) {
	if len(seen.Report.Crashes) == 0 {
		return
	}
	h := t.State.Host(seen.ID)
	if seen.Mode != fleet.ModeAct && h.Adopted() {
		return // nothing follows, and a record for each would hold up what does: many such hosts may be one machine
	}
	for _, c := range gate.Crashes(seen.Report, h.Crashes, seen.Labels, seen.Down, t.Now) {
		t.crash(seen, h, c)
	}
}

// sane bounds the generation that a host may make the server follow.
const sane = 1 << 62

// hasOtherOrder reports whether a host has carried out another order of its generation than the State has.
// A restored server can use a number again, and the host then refuses all that comes under it.
func (t *turn) hasOtherOrder(report *wire.Report) bool {
	return state.GenerationOfNonce(report.Nonce) == report.Generation && t.State.Desired(report.Host).Nonce != report.Nonce
}

// ingestPhase says whether something followed from the host's phase.
func (t *turn) ingestPhase(seen *inventory.HostStatus, h *state.Host) bool {
	report := &seen.Report
	generation := uint64(1)
	if h != nil {
		generation = h.Generation
	}
	live := inventory.Enabled(report.Live)
	ahead := report.Generation > generation || report.Generation == generation && t.hasOtherOrder(report)
	if ahead && report.Generation < sane || h == nil && live != "" || t.otherKernel(h, report) {
		t.hosts++
		if t.barred(live) || t.State.Reverted(live).Everywhere() || t.forAnother(live, report.Kernel) {
			live = ""
		}
		t.rec.Adopts = append(t.rec.Adopts, state.Adopt{Host: seen.ID, Generation: max(report.Generation, generation) + 1, Live: live})
		return true
	}
	if h != nil && h.Adopted() && t.barred(h.Live) && seen.Mode == fleet.ModeAct || t.leftKernel(h, report) || t.fallbackFailed(h, report) {
		t.hosts++
		t.rec.Drops = append(t.rec.Drops, seen.ID)
		return true
	}
	if t.ingestBoot(seen, h) {
		return true
	}
	if h == nil || h.Rollout == "" {
		return false
	}
	r := t.State.Rollout(h.Rollout)
	phase := r.HostPhase(h.Phase, h.Wave)
	if t.failedChecksBefore(seen, h, phase) {
		return true
	}
	to, reason := phase, ""
	switch {
	case h.Act != nil && !h.Act.CalledOff && phase.Acting() && seen.CannotRead(h.Act.Action): // the agent was downgraded
		to, reason = rollout.Failed, report.Cannot(h.Act.Action)
	case t.skipsChecks(seen, phase):
		to, reason = rollout.Failed, eligible.CannotCheck(report.PolicyChecks).Reason
	case report.Generation >= h.Generation:
		to, reason = nextPhase(phase, h, report)
	}
	if to == phase && (report.Phase != wire.PhaseFailed || report.UpdateResult == nil) {
		return false
	}
	m := state.Move{Rollout: r.ID, Wave: h.Wave, To: to, Reason: reason}
	if to == rollout.Reverted && phase == rollout.Reverting && wasRecalled(r, h) {
		t.requeue(seen, h)
		return true
	}
	if to == rollout.Failed {
		m.Code, m.Broke = failureCode(phase, h, report), phase == rollout.Reverting && brokenByRevert(h, report)
		m.Live = t.restores(h, report.Kernel) // whether it is fit to serve is for its own probes to say
	}
	if to == rollout.Soaking && phase != rollout.Reverting || to == rollout.Failed && phase.Acting() {
		m.Booted = proves(h.Act, seen)
		noteBootWay(&m, r, h.Act, seen)
	}
	if t.ingestUpdate(r, seen, h, phase, m) {
		return true
	}
	if to == phase || phase.Exposed() && (r.Undoing[seen.ID] || h.Trouble.Accuses(r.ID) && h.Trouble.Final) { // its failure is recorded, and it waits for the undo
		return false
	}
	t.move(seen, m)
	return true
}

// otherKernel says that a host booted, by itself, a kernel that its live patch is not for:
// whatever it had, it may get what there is for the new one.
func (t *turn) otherKernel(h *state.Host, report *wire.Report) bool {
	if h == nil || h.Live == "" || h.Act != nil && !h.Adopted() {
		return false
	}
	return t.forAnother(h.Live, report.Kernel)
}

// leftKernel reports whether a host whose last order was an action runs a kernel that its live patch
// is not for. During the action it keeps the patch, because it may fall back to the old kernel.
func (t *turn) leftKernel(h *state.Host, report *wire.Report) bool {
	if h == nil || h.Act == nil {
		return false
	}
	ended := h.Act.Action.Kind().MayBoot && report.Nonce == h.Act.Nonce
	return (ended || !h.Phase.Acting()) && t.forAnother(h.Live, report.Kernel)
}

// forAnother says that a live patch is for another kernel, as far as the catalog knows it.
func (t *turn) forAnother(d bundle.Digest, runs kernel.ID) bool {
	_, known := t.Inventory.Catalog[d]
	return known && t.Inventory.Catalog[d].Manifest.Kernel.Mismatch(runs) != "" // copies only the kernel of the entry
}

// barred says that no host may run a live patch, as its publisher took it back. Whoever
// is in a rollout is taken back with that.
func (t *turn) barred(d bundle.Digest) bool { return d != "" && t.Inventory.Catalog[d].Withdrawn }

// ingestBoot notes a host that booted by itself, so that it owes nothing from
// before, and one that runs a live patch of which nothing is noted.
func (t *turn) ingestBoot(seen *inventory.HostStatus, h *state.Host) bool {
	if h == nil || h.Phase.Acting() {
		return false
	}
	sum, live := state.BootSum(seen.Report.Boot), inventory.Enabled(seen.Report.Live) != ""
	vendor := !live && seen.Report.Vendor.Value().Active
	if h.Debt == nil && !live && !vendor || h.Debt != nil && h.Debt.Boot == sum && (vendor || !h.Debt.Vendor) {
		return false
	}
	t.hosts++
	t.rec.Owes = append(t.rec.Owes, state.Owes{Host: seen.ID, Boot: sum, Live: live || vendor, Vendor: vendor})
	return true
}

// standsIn notes that a new machine stands in for one that is being replaced.
func (t *turn) standsIn(seen *inventory.HostStatus, now *state.Host) bool {
	old := seen.Replaces
	if old == "" || old == seen.ID {
		return false
	}
	was := t.State.Decided(old)
	switch {
	case was == nil || was.Act == nil || !was.Act.Action.Replaces() || was.Act.CalledOff || was.Act.TakenOver || !was.Phase.Acting():
		return false
	case now != nil && (now.Rollout != "" || now.Gone != ""):
		return false
	case slices.ContainsFunc(t.rec.Successions, func(s state.Succession) bool { return s.Old == old }):
		return false // two say so: the first one is
	}
	t.hosts++
	generation := seen.Report.Generation
	if now != nil {
		generation = max(generation, now.Generation)
	}
	t.rec.Successions = append(t.rec.Successions, state.Succession{Old: old, New: seen.ID, Generation: min(generation, sane) + 1})
	return true
}

// proves is what the end of an action says about the host's class of hardware,
// and about the kernel if it was a boot.
func proves(a *state.Act, seen *inventory.HostStatus) *state.Booted {
	if a == nil || a.CalledOff {
		return nil
	}
	b := &state.Booted{Hardware: seen.Labels["hardware"]}
	if !a.Action.Boots() {
		return b
	}
	if b.Kernel = a.Name; b.Kernel == "" {
		b.Kernel = seen.Report.Kernel.Release
	}
	return b
}

// noteBootWay adjusts the move that ends an order to the way in which the host rebooted.
func noteBootWay(m *state.Move, r *rollout.Rollout, a *state.Act, seen *inventory.HostStatus) {
	if a == nil {
		return
	}
	report := &seen.Report
	kexec, soft := a.Shortcuts(r.Policy)
	way := a.Rebooted(report).Way
	if way == "" && a.BootsInto() && !kexec { // released agents do not report the way
		way = wire.BootFirmware
	}
	switch {
	case way == wire.BootFirmware && m.To == rollout.Soaking:
		m.Firmware = state.FirmwareBoot{BootClass: state.BootClassOf(seen.Labels, report.Facts), Kernel: report.Kernel}
	case soft && a.Action.Boots() && (way == wire.BootSoft || way == ""):
		m.Booted = nil // it shows neither that the kernel boots nor how long that takes
	}
}
