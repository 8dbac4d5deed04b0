package plan

import (
	"fmt"
	"math"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/peers"
)

// group is the hosts of one budget that share the value of its label.
type group struct {
	budget    int32
	total     int32 // hosts, selected or not
	own       int32 // selected
	out       int32
	returning int32  // of those that are out: see Condition
	failing   int32  // of those that are out, the ones that are only failing
	absent    int32  // of those that are out, the ones that afloat has not taken out
	voters    int32  // of total, the ones that may be members of a quorum
	first     int32  // hosts waiting that go before the later ones
	work      int64  // seconds that its selected hosts take together
	level     uint16 // of the time that it needs at least: see Planner.rank
	touched   bool   // the level may be another
	load      float64
	reading   *LoadReading // nil unless the budget has a load query
	value     string
	starts    window // sliding starts
	slow      window // disruptions over a long time
	warm      window // back, but cold
	due       int64  // when its timer goes off, 0 for none
	far       Count  // what it has in other shards
}

func (b *group) key() GroupKey { return GroupKey{b.budget, b.value} }

// anyOut says that a host of the group is out, in whatever shard.
func (b *group) anyOut() bool { return b.out > 0 || b.far.Out > 0 }

// kind is a bound that a budget sets on a group: a gate at which its hosts may wait.
type kind int32

const (
	gateCap      kind = iota // unavailable, warm-up, headroom
	gateDomain               // distinct domains
	gateStarts               // sliding starts
	gateSlow                 // disruptions over a long time
	gateOrder                // passive before active
	gateRoleless             // an unknown role before active
	gateFailing              // gateCap for a host that counts as down itself
	gateShards               // a shared budget lacks the counts of other shards
	gates
)

// gateOf numbers the gates of all groups; they index Planner.parked.
func gateOf(g int32, k kind) int32 { return g*int32(gates) + int32(k) }

// budgetIndex finds the budgets of a host without trying each: by one label
// value that the budget's selector asks for.
type budgetIndex struct {
	budgets []policy.Budget
	always  []int32
	keys    []string
	byLabel map[string]map[string][]int32
}

func newBudgetIndex(budgets []policy.Budget) budgetIndex {
	x := budgetIndex{budgets: budgets, byLabel: map[string]map[string][]int32{}}
	for i, b := range budgets {
		if !x.byTerm(int32(i), b.Select) {
			x.always = append(x.always, int32(i))
		}
	}
	return x
}

func (x *budgetIndex) byTerm(i int32, s fleet.Selector) bool {
	for _, t := range s.Terms() {
		if t.Op != fleet.OpIn || s.UsesFacts() && fleet.IsFact(t.Key) {
			continue
		}
		values := x.byLabel[t.Key]
		if values == nil {
			values = map[string][]int32{}
			x.byLabel[t.Key] = values
			x.keys = append(x.keys, t.Key)
		}
		for _, v := range t.Values {
			values[v] = append(values[v], i)
		}
		return true
	}
	return false
}

// each calls fn for every budget that selects the labels.
func (x *budgetIndex) each(l fleet.Labels, fn func(int32)) {
	for _, i := range x.always {
		if x.budgets[i].Select.Matches(l) {
			fn(i)
		}
	}
	for _, k := range x.keys {
		v, ok := l[k]
		if !ok {
			continue
		}
		for _, i := range x.byLabel[k][v] {
			if x.budgets[i].Select.Matches(l) {
				fn(i)
			}
		}
	}
}

func (p *Planner) group(k GroupKey) int32 {
	if g, ok := p.byKey[k.Budget][k.Value]; ok {
		return g
	}
	g := int32(len(p.groups))
	p.groups = append(p.groups, group{budget: k.Budget, value: k.Value, far: p.others.Groups[k], reading: p.readings[k.Budget]})
	for range gates {
		p.parked, p.flags = append(p.parked, queue{}), append(p.flags, gateFlags{})
	}
	if p.byKey[k.Budget] == nil {
		p.byKey[k.Budget] = map[string]int32{}
	}
	p.byKey[k.Budget][k.Value] = g
	return g
}

// wake opens the gates of a group that hosts wait at.
func (p *Planner) wake(g int32) {
	for k := range gates {
		p.wakeGate(gateOf(g, k))
	}
}

func (p *Planner) wakeGate(id int32) {
	q := &p.parked[id]
	if p.flags[id].used && (q.head < len(q.sorted) || len(q.late) > 0) {
		p.openGate(id)
	}
}

// domainChanged keeps count of the domains with a host out; when one is free
// again, all domains of the budget may have room.
func (p *Planner) domainChanged(budget int32, active bool) {
	if active {
		p.domains[budget]++
		return
	}
	p.domains[budget]--
	if p.policy.Budgets[budget].Domains == 0 {
		return
	}
	for g := range p.groups {
		if p.groups[g].budget == budget {
			p.wakeGate(gateOf(int32(g), gateDomain))
		}
	}
}

// Block is the one budget that keeps a host from starting.
type Block struct {
	Code   reason.Code `json:"code"`
	Budget string      `json:"budget"`
	Group  string      `json:"group,omitempty"` // value of its label
	Text   string      `json:"text"`
	Until  time.Time   `json:"until,omitzero"` // when it frees by itself, zero when a host must come back first
	// Over is the time in which starts count, 0 for a bound on who is out.
	Over time.Duration `json:"over_ns,omitempty"`
	// First: hosts of the group go before it that have not started either.
	First bool `json:"first,omitempty"`
	// Roleless is set if those hosts have an unknown role.
	Roleless bool `json:"-"`
	// Excuses is set if absent hosts do not count. Peers is set if only the hosts of that group do.
	Excuses bool         `json:"-"`
	Peers   *peers.Group `json:"-"`
	// Policy is the stored policy that a shared limit comes from. Shared is set if that limit is a budget.
	Policy string         `json:"policy,omitempty"`
	Shared *policy.Budget `json:"-"`
}

// limit is how many of the shard's own hosts of a group may be out.
func (b *group) limit(spec *policy.Budget) int {
	limit, used := math.MaxInt32, int(b.far.Out+b.far.Cold)
	if spec.Order != "" {
		limit = 1 - used
	}
	if !spec.Unavailable.Zero() {
		limit = min(limit, allowance(spec.Unavailable, int(b.total), b.far))
	}
	if spec.Measured() {
		limit = min(limit, b.spare(spec)-used)
	} else if spec.Headroom > 0 {
		// The rest carries the whole load: load/(total-out) <= headroom.
		limit = min(limit, int(math.Floor(float64(b.total+b.far.Hosts)-(b.load+b.far.Load)/spec.Headroom+1e-6))-used)
	}
	return max(0, limit)
}

// shut is the first gate of group g that has no room for host x now, none if all have,
// and when that gate gets room by itself, 0 for never.
func (p *Planner) shut(g int32, x *host) (kind, int64) {
	gr := &p.groups[g]
	spec := &p.policy.Budgets[gr.budget]
	if !spec.Shared() {
		return p.shutByCounts(g, spec, x)
	}
	if p.ownerIn(g, x) == nil {
		return none, 0
	}
	pending, waits := p.others.Pending[gr.budget]
	if k, until := p.shutByCounts(g, spec, x); !waits || pending.Counted && k != none {
		return k, until
	}
	return gateShards, 0
}

func (p *Planner) shutByCounts(g int32, spec *policy.Budget, x *host) (kind, int64) {
	gr := &p.groups[g]
	if spec.Order != "" && x.later && gr.first+gr.far.First > 0 {
		return gateOrder, 0
	}
	if spec.Order == fleet.RoleFact && x.active && p.roleless[groupWave{g, x.wave}]+gr.far.Roleless > 0 {
		return gateRoleless, 0
	}
	if !spec.Starts.Zero() && x.Harm < LostService {
		if n, until := gr.starts.expire(p.now, spec.Starts.Per); n+int(gr.far.Starts) >= spec.Starts.N {
			return gateStarts, until
		}
	}
	if !spec.Disruptions.Zero() {
		if n, until := gr.slow.expire(p.now, spec.Disruptions.Per); n+int(gr.far.Disruptions) >= spec.Disruptions.N {
			return gateSlow, until
		}
	}
	if x.out { // out already: it costs nothing more
		return none, 0
	}
	if active := p.domains[gr.budget]; spec.Domains > 0 && (active > spec.Domains || active == spec.Domains && !gr.anyOut()) {
		return gateDomain, 0
	}
	if !spec.Caps() {
		return none, 0
	}
	cold, until := 0, int64(0)
	if spec.Warm > 0 {
		cold, until = gr.warm.expire(p.now, spec.Warm)
	}
	if x.Failing && spec.Unavailable.Quorum { // it may still vote, so the other members must suffice
		repairable := p.repairs && gr.returning == 0 && gr.far.Out == 0 && int(gr.out-gr.failing)+cold < gr.limit(spec)
		if int(gr.out)-1+cold >= gr.limit(spec) && !repairable {
			return gateFailing, until
		}
		return none, 0
	}
	if int(gr.out)+cold-gr.excused(spec) >= gr.limit(spec) {
		return gateCap, until
	}
	return none, 0
}

// block says for people which budget a host waits for.
func (p *Planner) block(name string, g int32, k kind, until int64) *Block {
	gr := &p.groups[g]
	spec := &p.policy.Budgets[gr.budget]
	if gr.value != "" {
		name += " (" + spec.GroupBy + " " + gr.value + ")"
	}
	b := &Block{Code: reason.BudgetFull, Budget: spec.Name, Group: gr.value, Until: timeOf(until), Text: "budget " + name + ": " + p.wordsBeside(gr, spec, k)}
	switch k {
	case gateCap:
		b.Excuses = gr.excused(spec) > 0
		if code, why := gr.loadBlock(spec); code != "" {
			b.Code, b.Until, b.Text = code, time.Time{}, "budget "+name+": "+why
		}
	case gateStarts:
		b.Code, b.Over = reason.RateLimitReached, spec.Starts.Per
	case gateSlow:
		b.Code, b.Over = reason.RateLimitReached, spec.Disruptions.Per
	case gateOrder, gateRoleless:
		b.First, b.Roleless = true, k == gateRoleless
	case gateShards:
		b.Code, b.Budget, b.Text = reason.ShardsPending, BlockShards, "budget "+name+": "+p.others.Pending[gr.budget].Why
	}
	return b
}

func (p *Planner) words(gr *group, spec *policy.Budget, k kind) string {
	switch k {
	case gateDomain:
		return fmt.Sprintf("hosts are out of service in %s (limit: %d)", humanize.Count(int(p.domains[gr.budget]), spec.GroupBy), spec.Domains)
	case gateStarts:
		return started(gr.starts.n, spec.Starts)
	case gateSlow:
		return fmt.Sprintf("%s in the last %s (limit: %d)", humanize.Count(gr.slow.n, "disruption"), humanize.Duration(spec.Disruptions.Per), spec.Disruptions.N)
	case gateOrder:
		return fmt.Sprintf("%s of the group must go first", humanize.Count(int(gr.first), "other host"))
	case gateRoleless:
		return "the hosts of the group whose role is unknown must go before the active one"
	}
	left := int(gr.total) - int(gr.out) - 1
	if spec.Headroom > 0 && (left <= 0 || gr.load/float64(left) > spec.Headroom) {
		if left <= 0 {
			return "no host would be left to carry the load"
		}
		return overloaded(left, gr.load, spec.Headroom)
	}
	most := limitText(spec.Unavailable, gr.limit(spec))
	if spec.Order != "" && spec.Unavailable != (policy.Amount{N: 1}) {
		most = fmt.Sprintf("%d, in order", gr.limit(spec))
	}
	text := outOfService(int(gr.out)+gr.warm.n, int(gr.total))
	if gr.warm.n > 0 {
		text += fmt.Sprintf(", including %d warming up", gr.warm.n)
	}
	text += " (limit: " + most + ")"
	if spec.Unavailable.Quorum && gr.limit(spec) == 0 {
		text += neverOut(int(gr.total), spec.Unavailable)
	}
	return text
}

func started(n int, limit policy.Rate) string {
	return fmt.Sprintf("%s started in the last %s (limit: %d)", fleet.Count(n), humanize.Duration(limit.Per), limit.N)
}

func outOfService(n, total int) string {
	return fmt.Sprintf("%d of %s out of service", n, fleet.Count(total))
}

// limitText returns a limit in hosts, and the policy's amount if that is written differently: 2, from 20%.
func limitText(a policy.Amount, hosts int) string {
	text := fmt.Sprint(hosts)
	if !a.Zero() && a.String() != text {
		text += ", from " + a.String()
	}
	return text
}

// neverOut says what would let a host of a group out that has none to spare.
func neverOut(total int, is policy.Amount) string {
	if spare := (policy.Amount{Quorum: true}).Of(total); is.N > 0 && spare > 0 {
		return fmt.Sprintf(`; no host can ever start with %d kept in reserve, but "unavailable: quorum" would allow %d`, is.N, spare)
	}
	return fmt.Sprintf("; no host can ever start, because a group of %d loses its quorum without one", total)
}
