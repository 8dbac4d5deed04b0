package needs

import (
	"cmp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
)

// Patch is a bundle of the catalog.
type Patch struct {
	Digest   bundle.Digest
	Manifest bundle.Manifest
	// Feeds are those that list it.
	Feeds []string
	// Unusable is why no rollout gives it to a host by itself, if that is so.
	Unusable Cause
	Reverted bool
}

// Offer is what a live patch rollout would do with a host now.
type Offer struct {
	Rollout *Rollout
	// Patch is the bundle for the host's kernel, if there is one.
	Patch bundle.Digest
	// Obstacle is why the host does not get it.
	Obstacle Cause
}

// fixes reports whether a bundle has a fix that the history names.
func (p *Patch) fixes(name string) bool {
	return p.Manifest.Provides(name) || history.PatchSubject(p.Manifest.Name) == name
}

// retracted reports whether a live patch that names no CVE has just been reverted or withdrawn. The
// history drops such a need at its next sweep.
func (s *Situation) retracted(name string) bool {
	plain := history.PlainSubject(name)
	return name == history.PatchSubject(plain) && !slices.ContainsFunc(s.Patches, func(p *Patch) bool { return !p.Reverted && p.Manifest.Name == plain })
}

// liveNeed completes the need for a live patch or a kernel CVE. updates are the host's other needs.
func (s *Situation) liveNeed(n Need, updates []Need) Need {
	name := n.Subject
	n.Fix, n.Subject, n.Exploited = LivePatch, history.PlainSubject(name), s.CVEs.Exploited(cve.ID(name)) || s.Advisories.IsExploited(name)
	n.Vendor = name == history.VendorSubject(n.Subject)
	patches := slices.DeleteFunc(slices.Clone(s.Patches), func(p *Patch) bool { return !p.fixes(name) })
	for i, p := range patches {
		if bad, blocked := s.Blocks.Local.Bundle(s.Scopes, p.Digest); blocked {
			patches[i] = new(*p)
			patches[i].Unusable = Cause{Code: reason.BadTarget, Detail: "live patch " + p.Manifest.Name + " is blocked " + bad.Origin(), Rollout: bad.Rollout, Attention: true}
		}
	}
	n.Course = s.unattended(name, patches)
	for _, p := range s.Others {
		if !p.Recurs || !brings(p.Target, name, patches) {
			continue
		}
		c := p.course(n.Since.Add(s.Ahead), s.Now.Add(s.Ahead))
		if c.State.Moving() && s.Unwilling.Code != "" {
			c = stuck(s.Unwilling)
		} else if c.State.Moving() && s.Keyless && p.Target.Action == policy.Live && !p.Target.CVE {
			c = stuck(Cause{Code: reason.PublisherKeyUntrusted, Detail: eligible.NoPublisherKey, Attention: true})
		}
		if why := s.keptFromFeed(p.Target.Feed, patches); c.State.Moving() && why != "" {
			c = stuck(Cause{Code: reason.NoRemedy, Detail: "policy " + p.Name + " skips the host: " + why, Policy: p.Name, Attention: true})
		}
		n.Course = n.better(c)
	}
	for _, o := range s.Offers {
		switch {
		case !aims(o.Rollout.Target, name) && !slices.ContainsFunc(patches, func(p *Patch) bool { return p.Digest == o.Patch }):
		case o.Obstacle.Code == "":
			n.Course = n.better(s.underRollout(o.Rollout))
		case n.State != InProgress: // a later run would meet the same obstacle
			n.Course = stuck(o.Obstacle)
		}
	}
	for i := range updates { // a kernel update fixes a CVE too
		if u := &updates[i]; u.State.Moving() && !n.State.Moving() && s.fixesCVE(u, name) {
			n.Course = u.Course
		}
	}
	n.Course = s.withShield(n.Course, name)
	return n
}

// keptFromFeed returns why none of a feed's patches may replace the host's own live patch, or "".
func (s *Situation) keptFromFeed(feed string, patches []*Patch) (why string) {
	if feed == "" || s.OwnPatch == "" {
		return ""
	}
	at := slices.IndexFunc(s.Patches, func(p *Patch) bool { return p.Digest == s.OwnPatch })
	if at < 0 || s.Patches[at].Unusable.Code != "" || slices.Contains(s.Patches[at].Feeds, feed) {
		return ""
	}
	own := s.Patches[at].Manifest
	for _, p := range patches {
		if !slices.Contains(p.Feeds, feed) {
			continue
		}
		switch err := eligible.FeedLoses(p.Manifest, own); {
		case err != nil:
			why = err.Error()
		case own.Created.After(p.Manifest.Created):
			why = "it runs the newer live patch " + own.Name
		default:
			return ""
		}
	}
	return why
}

// withShield adds the automatic shield for a CVE to a course that is not moving. An obstacle to the
// shield is only mentioned, because the cause of the need is still the missing fix.
func (s *Situation) withShield(c Course, name string) Course {
	for _, o := range slices.Backward(s.Offers) {
		switch r := o.Rollout; {
		case c.State.Moving() || r.Action != policy.Shield || r.Until != name:
		case o.Obstacle.Code != "":
			c.Detail += "; no shield: " + o.Obstacle.Detail
			return c
		case s.CVEs.Case(cve.ID(name), s.Kernel).Blockable(): // a partial shield leaves the need open
			return s.underRollout(r)
		}
	}
	return c
}

// unattended returns the course of a need that no policy or rollout takes.
func (s *Situation) unattended(name string, patches []*Patch) Course {
	if i := slices.IndexFunc(patches, func(p *Patch) bool { return p.Unusable.Code == "" }); i >= 0 {
		return uncovered("live patch " + patches[i].Manifest.Name + " fixes it, and no rollout or scheduled policy applies that")
	}
	switch {
	case len(patches) > 0:
		return stuck(patches[0].Unusable)
	case name == history.PlainSubject(name): // a CVE
		return Course{State: Uncovered, Cause: Cause{Code: reason.NoBundle, Detail: "no live patch for kernel " + cmp.Or(s.Kernel.Release, "unknown") + " fixes it"}}
	}
	return uncovered("no rollout or scheduled policy applies it")
}

// aims reports whether a target is a fix itself, whatever the catalog has.
func aims(t policy.Target, name string) bool {
	return t.CVE && strings.EqualFold(t.Name, name) || t.Action == policy.Vendor && history.VendorSubject(t.Name) == name
}

// brings reports whether the next run of a stored policy applies a fix.
func brings(t policy.Target, name string, patches []*Patch) bool {
	if t.Action != policy.Live {
		return aims(t, name)
	}
	return slices.ContainsFunc(patches, func(p *Patch) bool {
		return p.Unusable.Code == "" && (slices.Contains(p.Feeds, t.Feed) || t.Feed == "" && p.Manifest.Provides(t.Name))
	})
}
