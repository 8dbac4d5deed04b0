package needs

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// provingPatience is how long the proving hosts may be offline, or a continuous policy may ignore an update,
// before a need is blocked.
const provingPatience = 24 * time.Hour

// unpromoted returns why packages.from keeps an update from a host, if no policy or rollout will bring it.
func (s *Situation) unpromoted(i int, want intent) (cause Cause) {
	for _, p := range want.by {
		if p.proofs == nil {
			return Cause{}
		}
		_, cause = s.proof(i, p)
		if cause.Code == "" {
			return cause
		}
	}
	if cause.Code == "" || slices.ContainsFunc(s.Rollouts, func(r *Rollout) bool { return r.has(s.List.Updates[i].Package) }) && cause.Code == reason.PackageUnproven {
		return Cause{}
	}
	cause.Attention = s.Security[i]
	return cause
}

// promoted returns the course of an update under a policy with packages.from.
func (s *Situation) promoted(i int, p *Policy) Course {
	proven, cause := s.proof(i, p)
	if cause.Code != "" {
		return stuck(cause)
	}
	now, ripe := s.Now.Add(s.Ahead), proven.Add(p.Packages.ProvenFor)
	c := p.course(s.ripe(i, p), now)
	if c.State != Scheduled {
		return c
	}
	if p.catchesUp(proven, ripe, now) && !s.ripe(i, p).After(ripe) {
		c.Next = ripe
	} else if ripe.After(now) && ripe.After(c.Next) {
		// The last run before that time may wait for it.
		if run := p.Schedule.Next(state.Later(c.Next.Add(-time.Second), ripe.Add(-24*time.Hour))); p.AwaitsProof(run, ripe) && run.Before(ripe) {
			c.Next = ripe
		} else {
			c = p.course(ripe, now)
		}
	}
	if !p.proofs.Allows(s.List.Platform, s.List.Updates[i].Release(), false, s.Now.Add(-p.Packages.ProvenFor)) {
		c.Detail += ", once " + p.Packages.From + " has proven it (packages.from)"
	}
	return c
}

// catchesUp reports whether a catch-up run will install a version as soon as it is ripe.
func (p *Policy) catchesUp(proven, ripe, now time.Time) bool {
	if p.prover == nil || p.Schedule.HasHours() || ripe.Before(now) {
		return false
	}
	run := p.owed
	if p.Next.Before(ripe) {
		run = p.Next
	}
	return p.Promotes(p.prover.Schedule, run, proven) && ripe.Before(p.Schedule.Next(run))
}

// proof returns when an update was proven for a policy, or the earliest time at which it can be, on
// the wall clock. If that needs a person, it returns the cause instead.
func (s *Situation) proof(i int, p *Policy) (time.Time, Cause) {
	u, from, now := &s.List.Updates[i], p.Packages.From, s.Now.Add(s.Ahead)
	unproven := func(why string) (time.Time, Cause) {
		return time.Time{}, Cause{Code: reason.PackageUnproven, Policy: from, Detail: "not proven by " + from + " (packages.from): " + why}
	}
	if proven := eligible.ProvenVersions(p.proofs, s.List.Platform, s.List.Format, u); len(proven) > 0 {
		newest := proven[len(proven)-1]
		if in := newest.In; newest.Release == u.Release() {
			if !in.Stopped.IsZero() && s.Now.Sub(in.Stopped) > provingPatience && s.Now.Sub(in.Since) < p.Packages.ProvenFor {
				return unproven("none of its hosts is online to run it for packages.provenFor")
			}
			return in.Since.Add(s.Ahead), Cause{}
		}
		if slices.ContainsFunc(s.Dropped, func(x state.Rejection) bool { return x.Release == newest.Release }) {
			return time.Time{}, Cause{Code: reason.PackageNotOffered,
				Detail: fmt.Sprintf("%s has proven %s, which the host's archives no longer have, and has not proven the newer version", from, newest.Release)}
		}
	}
	if r := s.proving(from, u.Package); r != nil {
		if r.Halt.Code != "" {
			return unproven(r.Halt.Detail)
		}
		return now, Cause{}
	}
	switch by := p.prover; {
	case by != nil && s.Blocks.Local.Covers(by.Select, u.Release()):
		return unproven("it has failed on the hosts of that policy, and is blocked there")
	case p.proofs.LacksMajority(u.Release()):
		return unproven(eligible.NoMajority)
	case by == nil && state.IsID(from):
		return unproven("that rollout proves no further versions")
	case by == nil:
		return unproven("no policy of that name is stored")
	case by.Target.Action != policy.Packages:
		return unproven("that policy installs no packages")
	case s.filter(by).Match(s.List.Platform, u, s.Security[i]) == eligible.BelowSeverity:
		return unproven("it is rated below the packages.minSeverity of that policy")
	case by.Suspended:
		return unproven("that policy is suspended")
	case by.Halt.Code != "":
		return unproven(by.Halt.Detail)
	case !by.Recurs:
		return unproven("that policy has no schedule")
	case by.Schedule.Continuous() && now.Sub(s.offered(i, by)) > provingPatience,
		by.ran.After(s.offered(i, by)) && !by.provers.Await(s.filter(by), s.List.Platform, u.Release()):
		return unproven("that policy has run without proving it; its hosts may lack the package, have undone the version, or have got it in another way")
	default:
		if why := s.proofGap(i, by); why != "" {
			return unproven(why)
		}
		return state.Later(now, by.course(s.offered(i, by), now).Next), Cause{}
	}
}

// proving returns the unfinished rollout of a policy, or the one with an ID, that has a version. It may be nil.
func (s *Situation) proving(from string, p packages.Package) *Rollout {
	for _, r := range s.underway {
		if (r.Policy == from || r.ID == from) && r.has(p) {
			return r
		}
	}
	return nil
}

// offered returns from when on a policy could have taken an update, on the wall clock.
func (s *Situation) offered(i int, by *Policy) time.Time {
	return state.Later(s.firstSeen(i).Add(s.Ahead), s.ripe(i, by))
}

func (s *Situation) firstSeen(i int) time.Time {
	if s.List.FirstSeen != nil {
		return s.List.FirstSeen[i]
	}
	return s.List.NeededSince[i]
}
