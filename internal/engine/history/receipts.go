package history

import (
	"cmp"
	"slices"
)

const (
	// A member keeps the receipts of its latest patch, and earlier ones within these limits.
	maxReceipts = 24
	receiptLife = 90 * DaySeconds
)

// receipt is a batch that a host no longer needs. It gives a fix its age back if that is needed again.
// Times have 32 bits, because a large fleet has millions of receipts.
type receipt struct {
	*part
	since, from, until uint32
	// slot is the member that has the Patched interval, or says why there is none.
	slot int32
}

const (
	withdrawn int32 = -1 // the fixes were no longer offered
	reverted  int32 = -2 // the host did not keep them
)

func (c receipt) patched() bool { return c.slot >= 0 }

// sameInterval reports whether one Patched interval covers both.
func (c receipt) sameInterval(o receipt) bool {
	return c.slot == o.slot && c.until == o.until && c.severity == o.severity
}

// keep adds receipts, and drops the oldest. Those of one time stay or go together.
// Updates do not displace live patches, because a revert can remove a live patch of any age.
func (m *Member) keep(added []receipt) {
	if len(added) == 0 {
		return
	}
	all, now := slices.Concat(m.receipts, added), added[0].until
	var updates, live int
	for first, end := len(all), len(all); end > 0; end = first {
		for first > 0 && all[first-1].until == all[end-1].until {
			first--
		}
		kept := &updates
		if slices.ContainsFunc(all[first:end], func(c receipt) bool { return c.live }) {
			kept = &live
		}
		if *kept += end - first; end <= len(m.receipts) && (*kept > maxReceipts || now-all[first].until > receiptLife) {
			all = slices.Delete(all, first, end)
		}
	}
	m.receipts = all
}

// division is the key of a result of divide.
type division struct {
	fixes, by Needs
	anyLevel  bool
}

// divide returns the fixes of p that are in a set, whatever their severity, and the others. Empty parts
// are nil. With anyLevel, a vendor's live patch matches whichever level the host runs.
func (r *Recorder) divide(p *part, by Needs, anyLevel bool) (in, out *part) {
	key := division{p.fixes, by, anyLevel}
	parts, known := r.divisions.results[key]
	if known {
		return parts[0], parts[1]
	}
	identity := func(f Fix) Fix {
		if f.Severity = 0; anyLevel && !f.Package {
			f.Runs = ""
		}
		return f
	}
	set := r.sets.results[division{by: by, anyLevel: anyLevel}]
	if set == nil {
		set = map[Fix]bool{}
		for _, f := range by.Fixes() {
			set[identity(f)] = true
		}
		r.sets.put(division{by: by, anyLevel: anyLevel}, set, by, by, by) // a map takes several times its text
	}
	var inside, outside []Fix
	for _, f := range p.fixes.Fixes() {
		if set[identity(f)] {
			inside = append(inside, f)
		} else {
			outside = append(outside, f)
		}
	}
	switch {
	case inside == nil:
		out = p
	case outside == nil:
		in = p
	default:
		in, out = partOf(inside), partOf(outside)
	}
	r.divisions.put(key, [2]*part{in, out}, p.fixes, by)
	return in, out
}

// separate divides a part that is gone into the fixes that the host received, and those that it
// merely got back after a boot.
func (r *Recorder) separate(m *Member, gone *part) (received *part, regained []*part) {
	for _, c := range m.receipts {
		if gone == nil || !c.patched() || !c.live {
			continue
		}
		var again *part
		if again, gone = r.divide(gone, c.fixes, false); again != nil {
			regained = append(regained, again)
		}
	}
	return gone, regained
}

// revert takes the receipts that match out of the record of patches. m comes from edit.
func (r *Recorder) revert(m *Member, matches func(receipt) bool) {
	m.receipts = slices.Clone(m.receipts)
	var retracted []receipt
	for i, c := range m.receipts {
		if !c.patched() || !matches(c) {
			continue
		}
		if m.receipts[i].slot = reverted; !slices.ContainsFunc(retracted, c.sameInterval) {
			retracted = append(retracted, c)
		}
	}
	for _, c := range retracted {
		until := int64(c.until)
		if !r.retract(m, Interval{Member: int(c.slot), Kind: Patched, Severity: c.severity, From: until, Since: until, Until: until}) {
			continue
		}
		var rest Interval // what the host keeps of that patch
		for _, kept := range m.receipts {
			if !kept.sameInterval(c) {
				continue
			}
			count := rest.Count + kept.count
			if rest.Count == 0 || int64(kept.since) < rest.Since {
				rest = batch{kept.part, int64(kept.since), int64(kept.from)}.interval(int(c.slot), Patched, until)
			}
			rest.Count, rest.Names, rest.Value = count, "", r.now
		}
		if rest.Count > 0 {
			r.write(rest)
		}
	}
}

// retract records that an interval without a length, or the Patched one that ends with it, does
// not count. It returns false if the host has reached its limit for the day.
func (r *Recorder) retract(m *Member, iv Interval) bool {
	if m.Today >= maxPerDay || iv.Until < r.start || r.members[iv.Member] == nil {
		return false
	}
	m.Today++
	iv.Value = r.now
	today := r.today()
	today.Day.Retracted, today.Earliest = today.Day.pack(today.Day.Retracted, iv, r.note("")), min(today.Earliest, iv.Until)
	return true
}

// reopen gives the fixes that a member needs again their original start. m comes from edit.
//
// A live patch is lost at each boot and loaded again, so its fixes are reopened only once it is
// known to be reverted. All other fixes return only if the host has not kept them.
func (r *Recorder) reopen(m *Member) {
	if m.needs == (Needs{}) {
		return
	}
	var receipts []receipt
	returned := map[*part]bool{}
	for _, c := range m.receipts {
		if c.patched() && (!c.live || int64(c.until) == m.KernelSince) {
			if back, rest := r.divide(c.part, m.needs, false); back != nil {
				if c.part, returned[back] = back, true; rest != nil {
					receipts = append(receipts, receipt{rest, c.since, c.from, c.until, c.slot})
				}
			}
		}
		receipts = append(receipts, c)
	}
	if len(returned) > 0 {
		m.receipts = receipts
		r.revert(m, func(c receipt) bool { return returned[c.part] })
	}
	receipts = receipts[:0:0]
	changed := false
	for _, c := range m.receipts {
		if !c.patched() {
			back, rest := r.divide(c.part, m.needs, c.slot == reverted)
			if back != nil {
				r.backdate(m, c)
				c.part, changed = rest, true
			}
		}
		if c.part != nil {
			receipts = append(receipts, c)
		}
	}
	if changed {
		m.receipts = receipts
	}
}

// backdate moves the open fixes that a receipt has into batches of its age.
func (r *Recorder) backdate(m *Member, c receipt) {
	var batches []batch
	for _, b := range m.batches {
		back, rest := r.divide(b.part, c.fixes, c.slot == reverted)
		if back == nil || b.since <= int64(c.since) {
			batches = append(batches, b)
			continue
		}
		if rest != nil {
			batches = append(batches, batch{rest, b.since, b.from})
		}
		slot, from := r.slots[m.Host], b.from
		if from < r.now { // earlier periods keep the age that they showed
			r.endNeeds(m, []Interval{batch{back, b.since, from}.interval(slot, Needed, r.now)})
		}
		if c.slot == reverted { // the need never ended
			from = min(from, max(int64(c.until), m.From))
		}
		if from < r.now && m.Today < maxPerDay {
			correction := batch{back, int64(c.since), from}.interval(slot, Needed, r.now)
			correction.Names, correction.Value = "", r.now
			r.add(m, correction)
		}
		batches = append(batches, batch{back, int64(c.since), r.now})
	}
	slices.SortStableFunc(batches, func(a, b batch) int { return cmp.Compare(a.since, b.since) })
	m.batches = batches
}
