package control

import (
	"math"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// together is how close in time hosts of one domain must have gone for it to
// be the domain's doing, late is from when on a host without a sign of life
// counts as gone for that.
const (
	together = 5 * time.Minute
	late     = 90 * time.Second
	// lone is up to how many crashes of one record the domains of a host without
	// the patch are looked at, which costs a look at the fleet: more at once are
	// no coincidence, and each of their domains is suspect.
	lone = 8
)

// outage names the failure domain that fell and took the host along: a rack that
// loses power says nothing about a patch, once a day. A crash that is held against no rollout
// (patched is nil) is nobody's to excuse, and neither is one that left a sign of
// what it was: no power cut does that.
//
// Where nothing excuses the crash, it lists the domains that may have had a part in
// it: each counts once in a while. Those that stood had none. Soon after the patch
// went on, a crash with a sign counts for itself (alone), unless its domain crashed
// as one: with hosts without the patch, or while all others that have it stand. So
// racks do that lose their storage, and clusters whose nodes shut each other down.
func (t *Judge) outage(patched *rollout.Rollout, seen *inventory.HostStatus, c gate.Crash, alone bool) (outage string, suspects []string) {
	lives := c.Kind == wire.CrashOops && !c.At.Before(t.Now) // so do the power and the network around it
	for _, domain := range c.Domains {                       // the small ones come first: whose rack fell costs no look at its zone
		switch n, wide := t.neighbourhood(domain, seen, c, patched), gate.Wide(domain); {
		case patched != nil && !c.Counts() && n.fell() && !t.State.HadOutage(domain, c.At):
			return domain, c.Domains
		case alone && !n.fell() && !n.odd(patched.Exposure.Running()):
		case !n.stood() && !(wide && (lives || n.mostlyStood())):
			suspects = append(suspects, domain)
		}
	}
	return "", suspects
}

// neighbourhood is the other hosts of a failure domain when one of it crashed.
type neighbourhood struct {
	with, without int // the patch
	along         int // of those with: went down at about the same time
	gone, alive   int // of those without: at about the same time, or heard well after
	well          int // of all: alive in this sense
}

// fell says that at least two hosts without the patch, and half of those there
// are, went down too: what one host says or does excuses no other.
func (n neighbourhood) fell() bool { return n.gone >= 2 && 2*n.gone >= n.without }

// odd says that so many hosts with the patch, of all that have it, would hardly ever
// crash in this domain alone, were it the patch.
func (n neighbourhood) odd(all int) bool {
	const chance = 0.01
	return math.Pow(float64(n.with+1)/float64(all), float64(n.along)) <= chance
}

// stood says that a domain had no part in a crash: two in three of its hosts
// do not have the patch, and all of those were heard well after it. Had the
// domain done it, it would have spared them all by chance.
func (n neighbourhood) stood() bool {
	const few, times = 3, 2
	return n.alive == n.without && n.without >= few && n.without >= times*n.with
}

// mostlyStood says of a domain that spans racks that nine in ten of its hosts,
// with or without the patch, were heard well after the crash: it did not fall,
// and what did is one of the smaller ones. Else a region would count one crash
// in five minutes once all of it has the patch.
func (n neighbourhood) mostlyStood() bool {
	const few, share = 10, 0.9
	all := n.with + n.without
	return all >= few && float64(n.well) >= share*float64(all)
}

// neighbour is one host of a failure domain, with what does not depend on when another
// of it crashed.
type neighbour struct {
	host          *inventory.HostStatus
	with, unheard bool // with the patch
	// heard is its last sign of life, down when it was lost before its present boot: that
	// it tells of a boot is not enough, it must have been missed.
	heard, down time.Time
}

// domainOf names the neighbours to whom one live patch of a rollout matters.
type domainOf struct {
	domain  string
	rollout *rollout.Rollout
	live    bundle.Digest
}

// neighbours calls visit for each host of a domain that may act. The whole domain may have crashed, so
// the second call of a turn keeps its result. Most turns have one crash, and allocate nothing.
func (t *Judge) neighbours(k domainOf, visit func(neighbour)) {
	kept, again := t.domains[k]
	if kept != nil {
		for _, n := range kept {
			visit(n)
		}
		return
	}
	for _, i := range t.Index.Members(k.domain) {
		x := &t.Index.Hosts[i]
		if x.Status.Observes() {
			continue
		}
		n := neighbour{host: x.Status, unheard: x.Unheard, heard: x.Status.Heard}
		n.with = k.rollout != nil && (x.Decided.RunsSame(k.rollout, k.live) || k.rollout.CrashedHost(x.Status.ID))
		if x.Status.Missed > late {
			n.down = x.Status.Down
		}
		if visit(n); again {
			kept = append(kept, n)
		}
	}
	if t.domains == nil {
		t.domains = map[domainOf][]neighbour{}
	}
	t.domains[k] = kept
}

// neighbourhood is that of a crashed host in one of its domains.
func (t *Judge) neighbourhood(domain string, seen *inventory.HostStatus, c gate.Crash, r *rollout.Rollout) (n neighbourhood) {
	t.neighbours(domainOf{domain, r, c.Live}, func(x neighbour) {
		if x.host != seen {
			n.add(&x, x.wentWith(c.At, t.Now), c.At)
		}
	})
	return n
}

// add counts a neighbour that was lost together with the crashed host, or was not.
func (n *neighbourhood) add(x *neighbour, gone bool, at time.Time) {
	well := !gone && !x.unheard && x.heard.Sub(at) > late
	if well {
		n.well++
	}
	switch {
	case x.with:
		if n.with++; gone {
			n.along++
		}
		return
	case gone:
		n.gone++
	case well:
		n.alive++
	}
	n.without++
}

// wentWith says that the host was lost at about the given time.
func (x *neighbour) wentWith(at, now time.Time) bool {
	return !x.down.IsZero() && x.down.Sub(at).Abs() < together || now.Sub(x.heard) > late && x.heard.Sub(at).Abs() < together
}
