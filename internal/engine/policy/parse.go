package policy

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

// MaxSize is the largest stored policy that is read, in bytes.
const MaxSize = 256 << 10

// Defaults of what a policy leaves out.
const (
	DefaultWithin      = 24 * time.Hour
	DefaultExcess      = 1.0 / 1000
	DefaultFalseRevert = 0.01
	DefaultFailures    = 0.02
	DefaultStragglers  = 0.01
	// DefaultBaseline is 0.05 crashes per host and year.
	DefaultBaseline = 0.05
	DefaultSpread   = 3
	// DefaultSoak is that of a wave which does not say how long it soaks.
	DefaultSoak   = time.Hour
	DefaultSilent = 5 * time.Minute
	DefaultStuck  = 15 * time.Minute
	DefaultDrain  = 30 * time.Minute
	DefaultBoot   = 30 * time.Minute
	// DefaultDown is the share of hosts that an action that disrupts may take
	// out at once when the policy bounds nothing.
	DefaultDown = 0.01
)

// Bounds of what a gate counts with. A policy that was accepted before is held to
// them too: what grows beyond all numbers can be neither compared nor stored.
const (
	maxBaseline    = 1000 // crashes per host and year
	maxSpread      = 1000
	minFalseRevert = 1e-6
)

// Parse reads a policy that somebody wants to have carried out. Its errors are *Error.
func Parse(data []byte) (*Policy, error) { return parseNew(data, true) }

// ParseAnyWaves is Parse for a policy that need not name waves. It then has one, for all hosts.
func ParseAnyWaves(data []byte) (*Policy, error) { return parseNew(data, false) }

func parseNew(data []byte, needsWaves bool) (*Policy, error) {
	d, _, err := readDocument(data)
	if err != nil {
		return nil, located(err)
	}
	p, err := d.newPolicy()
	if err == nil && needsWaves && d.Waves.at == nil {
		err = d.Name.errorf("%s", noWaves)
	}
	if err != nil {
		return nil, located(err)
	}
	return p, nil
}

// Reread reads a policy that was accepted before, out of a log. It lets through
// what Parse has come to refuse: what was decided under it stays decided.
func Reread(data []byte) (*Policy, error) {
	p, err := parseStored(data)
	if err != nil { // whatever Parse accepts must be readable, even if WithWaves did not prepare it
		return Parse(data)
	}
	return p, nil
}

// newPolicy is policy with the checks for a new one. If the document names no waves, one
// default wave stands in for those that WithWaves adds.
func (d document) newPolicy() (*Policy, error) {
	if d.Waves.at == nil {
		d.Waves.list = []rawWave{{Name: text{s: "all"}, Size: text{s: "100%"}}}
	}
	p, err := d.policy()
	if err != nil {
		return nil, err
	}
	return p, p.careful(&d)
}

func (d *document) policy() (*Policy, error) {
	p := &Policy{}
	for _, step := range []func(*document) error{
		p.readHead, p.readWaves, p.readGate, p.readChecks, p.readControl, p.readBudgets, p.readFix, p.readErrorBudget, p.readSilence, p.readTimes, p.readRest, p.readShift, p.readDebt, p.readDeadline, p.readPackages, p.readRestarts, p.readBoot, p.readFeed, p.readSchedule, p.hurry,
	} {
		if err := step(d); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (p *Policy) readHead(d *document) (err error) {
	if !namePattern().MatchString(d.Name.s) {
		return d.Name.errorf("name %q: expected 1 to 64 letters, digits, dots, dashes or underscores", d.Name.s)
	}
	p.Name = d.Name.s
	if p.Target, err = d.Target.read(); err != nil {
		return err
	}
	if p.Fallback, err = oneOf(d.Fallback, FallbackNone, FallbackNone, FallbackReboot); err != nil {
		return err
	}
	if p.FallbackKernel = d.FallbackKernel.s; p.FallbackKernel != "" && !objectPattern().MatchString(p.FallbackKernel) {
		return d.FallbackKernel.errorf("fallbackKernel %q: expected a kernel release or package version", p.FallbackKernel)
	}
	if p.Urgency, err = oneOf(d.Urgency, Normal, Normal, Emergency); err != nil {
		return err
	}
	p.Select, err = d.Select.selector()
	return err
}

func (p *Policy) readWaves(d *document) error {
	share := 0.0
	for i, r := range d.Waves.list {
		w, err := r.read()
		if err != nil {
			return err
		}
		if w.Name == "" {
			w.Name = waveName(i, w)
		}
		if w.Select == nil && w.Size.Share > 0 {
			if w.Size.Share <= share {
				return r.Size.errorf("wave size %s must be larger than the previous share, because shares are cumulative", w.Size)
			}
			share = w.Size.Share
		}
		p.Waves = append(p.Waves, w)
	}
	if len(p.Waves) == 0 {
		p.Waves = []Wave{{Name: "all", Size: Amount{Share: 1}}}
	}
	if len(p.Waves) > maxWaves {
		return d.Waves.list[maxWaves].Size.errorf("too many waves (limit: %d)", maxWaves)
	}
	return nil
}

func waveName(i int, w Wave) string {
	if w.Select != nil {
		return w.Select.String()
	}
	return w.Size.String()
}

func (r rawWave) read() (w Wave, err error) {
	w.Name = r.Name.s
	if r.Select.s != "" {
		s, err := r.Select.selector()
		if err != nil {
			return w, err
		}
		w.Select = &s
	}
	switch {
	case r.Size.s == "" && w.Select == nil:
		return w, r.Name.errorf("wave %q needs size or select", r.Name.s)
	case r.Size.s == "":
	default:
		if w.Size, err = r.Size.amount(); err != nil {
			return w, err
		}
		if w.Size.Quorum || w.Size.Zero() {
			return w, r.Size.errorf("wave size %q: expected a share or a number of hosts", r.Size.s)
		}
		if w.Select != nil {
			return w, r.Size.errorf("a wave takes size or select, not both")
		}
	}
	if w.Soak, err = r.Soak.duration(DefaultSoak); err != nil {
		return w, err
	}
	if w.Windows, err = readWindows(r.Windows); err != nil {
		return w, err
	}
	approval, err := oneOf(r.Approval, "none", "none", "required")
	if w.Approval = approval == "required"; err != nil {
		return w, err
	}
	w.Failures, w.Stragglers = Amount{Share: DefaultFailures}, Amount{Share: DefaultStragglers}
	if r.Failures.s != "" {
		if w.Failures, err = r.Failures.amount(); err != nil {
			return w, err
		}
	}
	if r.Stragglers.s != "" {
		w.Stragglers, err = r.Stragglers.amount()
	}
	return w, err
}

func (p *Policy) readGate(d *document) (err error) {
	g := &d.Gate
	if err = p.readCrashes(g); err != nil {
		return err
	}
	if p.Gate.NoData, err = oneOf(g.NoData, NoDataHold, NoDataHold); err != nil {
		return err
	}
	if p.Gate.OnInconclusive, err = oneOf(g.OnInconclusive, InconclusiveContinue, InconclusiveContinue, InconclusiveHold); err != nil {
		return err
	}
	if p.Gate.OnRevert, err = oneOf(g.OnRevert, RevertRevert, RevertRevert, RevertPause); err != nil {
		return err
	}
	return p.readMetrics(g.Metrics)
}

// DefaultControlBy is how long the control arm may wait for its patch.
const DefaultControlBy = 72 * time.Hour

// readControl keeps the last share of the hosts back as a wave of its own.
func (p *Policy) readControl(d *document) (err error) {
	t := d.Gate.Control.Size
	if t.s == "" {
		if by := d.Gate.Control.By; by.s != "" {
			return by.errorf("gate.control.by needs gate.control.size")
		}
		return nil
	}
	c := &p.Gate.Control
	if c.Size, err = t.amount(); err != nil {
		return err
	}
	if c.By, err = d.Gate.Control.By.duration(DefaultControlBy); err != nil {
		return err
	}
	last := &p.Waves[len(p.Waves)-1]
	switch {
	case c.Size.Share <= 0 || c.Size.Share > 0.5:
		return t.errorf("gate.control.size %q: expected a share of at most 50%%", t.s)
	case last.Select != nil || last.Size.Share != 1:
		return t.errorf("gate.control needs a last wave of size 100%%, from which the control hosts are taken")
	}
	for i := range p.Waves {
		if w := &p.Waves[i]; w.Select == nil && w.Size.Share > 1-c.Size.Share {
			w.Size.Share = 1 - c.Size.Share
		}
	}
	p.Waves = append(p.Waves, Wave{Name: "control", Control: true, Size: Amount{Share: 1},
		Failures: last.Failures, Stragglers: last.Stragglers, Soak: last.Soak, Windows: last.Windows})
	return nil
}

// hurry makes an emergency faster: soaks a quarter as long, budgets twice as
// wide, but for how many hosts of a group may be out: twice one is a whole pair.
func (p *Policy) hurry(d *document) error {
	urgent, err := oneOf(d.UrgentRevert, "true", "true", "false")
	if err != nil {
		return err
	}
	p.Reason, p.pacedRevert = d.Reason.s, urgent == "false"
	if p.Urgency != Emergency {
		return nil
	}
	if p.Reason == "" {
		return d.Urgency.errorf("urgency: emergency needs a reason for the audit log")
	}
	p.hasten()
	return nil
}

func (p *Policy) hasten() {
	for i := range p.Waves {
		p.Waves[i].Soak = max(p.Waves[i].Soak/4, min(p.Waves[i].Soak, p.Gate.shows()))
	}
	p.calm = &calm{freezes: p.Freezes}
	p.Freezes = nil
	p.widen()
}

// widen doubles the limits of an emergency, and keeps the written ones in calm.
func (p *Policy) widen() {
	p.calm = &calm{p.Down, p.Rate, slices.Clone(p.Budgets), p.calm.freezes}
	p.Down = p.Down.Double()
	p.Budgets = slices.Clone(p.Budgets) // p may be the copy of another policy
	for i := range p.Budgets {
		b := &p.Budgets[i]
		if b.Inherited {
			continue
		}
		if b.Starts.N *= 2; !b.parts() {
			b.Unavailable = b.Unavailable.Double()
		}
	}
	p.Rate.N *= 2
}

func (p *Policy) readCrashes(g *rawGate) (err error) {
	c := &p.Gate.Crashes
	*c = Crashes{FalseRevert: DefaultFalseRevert, Baseline: DefaultBaseline, Spread: DefaultSpread,
		Cap: Cap{Excess: DefaultExcess, Within: DefaultWithin}}
	if t := g.Crashes.FalseRevert; t.s != "" {
		if c.FalseRevert, err = t.ratio(); err != nil {
			return err
		}
		if c.FalseRevert <= 0 || c.FalseRevert >= 1 {
			return t.errorf("falseRevert must be above 0 and below 100%%")
		}
	}
	if t := g.Crashes.Baseline; t.s != "" {
		if c.Baseline, err = t.number(); err != nil || c.Baseline == 0 {
			return t.errorf("baseline %q: expected a number above 0 (crashes per host per year)", t.s)
		}
	}
	if t := g.Crashes.Spread; t.s != "" {
		if c.Spread, err = t.number(); err != nil || c.Spread < 1 {
			return t.errorf("spread %q: expected a factor of at least 1", t.s)
		}
	}
	if t := g.Crashes.Cap.Excess; t.s != "" {
		if c.Cap.Excess, err = t.ratio(); err != nil {
			return err
		}
	}
	c.Baseline, c.Spread, c.FalseRevert = min(c.Baseline, maxBaseline), min(c.Spread, maxSpread), max(c.FalseRevert, minFalseRevert)
	c.Cap.Within, err = g.Crashes.Cap.Within.duration(DefaultWithin)
	if err == nil && c.Cap.Within <= 0 {
		return g.Crashes.Cap.Within.errorf("gate.crashes.cap.within must be longer than 0")
	}
	return err
}

func (p *Policy) readBudgets(d *document) error {
	for i := range d.Budgets {
		b, err := d.Budgets[i].read()
		if err != nil {
			return err
		}
		p.Budgets = append(p.Budgets, b)
	}
	return p.readLoadQueries(d)
}

// optional reads one field if it is there.
func optional[T any](t text, into *T, read func() (T, error)) error {
	if t.s == "" {
		return nil
	}
	v, err := read()
	*into = v
	return err
}

func (r rawBudget) read() (b Budget, err error) {
	b.Name, b.GroupBy, b.Load, b.Order = r.Name.s, r.GroupBy.s, r.Load.s, r.Order.s
	var domains Amount
	err = errors.Join(
		optional(r.Select, &b.Select, r.Select.labelSelector),
		optional(r.Unavailable, &b.Unavailable, r.Unavailable.amount),
		optional(r.Domains, &domains, r.Domains.amount),
		optional(r.Warm, &b.Warm, func() (time.Duration, error) { return r.Warm.duration(0) }),
		optional(r.Starts, &b.Starts, r.Starts.rate),
		optional(r.Headroom, &b.Headroom, r.Headroom.ratio),
		optional(r.Disruptions, &b.Disruptions, r.Disruptions.rate),
	)
	if err != nil {
		return b, err
	}
	b.Domains = domains.N
	if b.Name == "" {
		b.Name = budgetName(b.Select, b.GroupBy)
	}
	return b, r.check(b)
}

// labelSelector reads the selector of a budget, which a host must not be able to join or leave by its own claims.
func (t text) labelSelector() (fleet.Selector, error) {
	s, err := t.selector()
	return s.LabelsOnly(), err
}

func budgetName(s fleet.Selector, groupBy string) string {
	parts := []string{"all"}
	if !s.All() {
		parts[0] = s.String()
	}
	if groupBy != "" {
		parts = append(parts, "by "+groupBy)
	}
	return strings.Join(parts, " ")
}

func (r rawBudget) check(b Budget) error {
	at := r.Name
	for _, t := range []text{r.Select, r.GroupBy, r.Unavailable, r.Domains} {
		if at.at == nil {
			at = t
		}
	}
	switch {
	case r.Unavailable.s != "" && b.Unavailable.Zero():
		return r.Unavailable.errorf("budget %s: unavailable 0 would never let a host start", b.Name)
	case r.Domains.s != "" && b.Domains < 1:
		return r.Domains.errorf("budget %s: domains must be a whole number, 1 or more", b.Name)
	case b.Domains > 0 && b.GroupBy == "":
		return r.Domains.errorf("budget %s: domains needs groupBy", b.Name)
	case b.Headroom > 0 && b.Load == "" && r.LoadQuery.s == "":
		return r.Headroom.errorf("budget %s: headroom needs load, the label that holds each host's load, or loadQuery", b.Name)
	case b.Unavailable.Zero() && r.Unavailable.s == "" && b.Domains == 0 && b.Starts.Zero() && b.Headroom == 0 && b.Order == "" && b.Disruptions.Zero():
		return at.errorf("budget %s sets no limit: add unavailable, domains, starts, headroom, order or disruptions", b.Name)
	}
	return nil
}

func readWindows(list []text) (windows []Window, err error) {
	for _, t := range list {
		w, err := ParseWindow(t.s)
		if err != nil {
			return nil, t.malformed("%v", err)
		}
		windows = append(windows, w)
	}
	for i, w := range windows {
		if err := windows[0].checkBeside(w); err != nil {
			return nil, list[0].malformed("%v", err)
		}
		if err := w.checkBeside(windows[0]); err != nil {
			return nil, list[i].malformed("%v", err)
		}
	}
	return windows, nil
}

func (p *Policy) readTimes(d *document) (err error) {
	if p.Windows, err = readWindows(d.Windows); err != nil {
		return err
	}
	for _, t := range d.Freezes {
		f, err := ParseFreeze(t.s, t.stored)
		if err != nil {
			return t.malformed("%v", err)
		}
		p.Freezes = append(p.Freezes, f)
	}
	return nil
}

func (p *Policy) readRest(d *document) (err error) {
	if err = optional(d.Unavailable, &p.Down, d.Unavailable.amount); err != nil {
		return err
	}
	if err = optional(d.Rate, &p.Rate, d.Rate.rate); err != nil {
		return err
	}
	if p.MinInterval, err = d.MinInterval.duration(0); err != nil {
		return err
	}
	for _, limit := range []struct {
		t        text
		into     *time.Duration
		fallback time.Duration
	}{
		{d.Timeouts.Silent, &p.Timeouts.Silent, DefaultSilent}, {d.Timeouts.Stuck, &p.Timeouts.Stuck, DefaultStuck},
		{d.Timeouts.Drain, &p.Timeouts.Drain, DefaultDrain}, {d.Timeouts.Boot, &p.Timeouts.Boot, DefaultBoot},
	} {
		if *limit.into, err = limit.t.duration(limit.fallback); err != nil {
			return err
		}
	}
	switch {
	case p.Fallback == FallbackReboot && p.Target.Disrupts():
		return d.Fallback.errorf("fallback: reboot applies only to live patches of target.live and target.cve")
	case p.FallbackKernel != "" && p.Fallback != FallbackReboot:
		return d.FallbackKernel.errorf("fallbackKernel needs fallback: reboot")
	case p.Fallback == FallbackReboot && !p.bounded():
		return d.Fallback.errorf("fallback: reboot needs budgets or unavailable, to limit how many hosts reboot at once")
	}
	if p.Target.Disrupts() && !p.Target.Replaces() && !p.bounded() { // a replacement stands before the old machine goes
		p.useDefaultLimit()
	}
	return nil
}

func (p *Policy) useDefaultLimit() { p.Down, p.DownByDefault = Amount{Share: DefaultDown}, true }

// Loose says that hosts which are in no budget could be out all at once.
func (p *Policy) Loose() bool {
	disrupts := p.Target.Disrupts() && !p.Target.Replaces() || p.Fallback == FallbackReboot || p.Debt.String() != ""
	return disrupts && p.Down.Zero() && p.Rate.Zero()
}

// bounded says that something keeps the rollout from taking all hosts at once.
func (p *Policy) bounded() bool {
	return len(p.Budgets) > 0 || !p.Down.Zero() || !p.Rate.Zero()
}
