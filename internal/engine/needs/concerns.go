package needs

import (
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// endOfLifeNotice is how long before an end of life an operator is told.
const endOfLifeNotice = 90 * 24 * time.Hour

// Concern is something about a host that requires an operator, and that no rollout can repair.
type Concern struct {
	Code reason.Code
	// Subject is the release, package, updater, file, live patch or rollout. Hosts with the same code and subject have the same Detail.
	Subject string
	// Detail is the cause and the remedy, for people.
	Detail string
}

// Name returns the subject of an acceptance for this concern alone, such as package-end-of-life:pdns.
// It differs from that of the package's need, so that accepting one does not hide the other.
func (c Concern) Name() string { return string(c.Code) + ":" + strings.ReplaceAll(c.Subject, " ", "-") }

// Concerns returns those of the host that no operator has accepted by their code or their Name.
func (s *Situation) Concerns() []Concern {
	if s.Offline || s.Pause != nil {
		return nil
	}
	all := slices.Concat(s.troubleConcerns(), s.Hints, s.quorumConcerns(), s.supportConcerns(), s.sourceConcerns(), s.otherUpdaters(), s.unmerged(), s.missingExploited(), s.partialFix(), s.orphanConcerns())
	return slices.DeleteFunc(all, func(c Concern) bool {
		return slices.ContainsFunc(s.Acceptances, func(a *Acceptance) bool {
			return strings.EqualFold(a.Subject, string(c.Code)) || strings.EqualFold(a.Subject, c.Name())
		})
	})
}

// IsConcern reports whether hosts with a code are listed by Concerns.
func IsConcern(code reason.Code) bool {
	return slices.Contains([]reason.Code{reason.EndOfLife, reason.EndOfLifeSoon, reason.PackageEndOfLife, reason.NoSecuritySource,
		reason.NoErrata, reason.OtherUpdater, reason.UnmergedConfig, reason.NoExploitedList, reason.PartialFix, reason.ShieldOrphaned, reason.RuleUpdateSymptom, reason.RuleUpdateHint, reason.QuorumMemberDown}, code)
}

// endText describes an end of support, given the first moment without it.
func endText(what string, end, now time.Time) string {
	verb := " ends on "
	if !now.Before(end) {
		verb = " ended on "
	}
	return "the security support of " + what + verb + humanize.Date(end.Add(-time.Second))
}

func (s *Situation) supportConcerns() (all []Concern) {
	now := s.Now.Add(s.Ahead)
	near := func(end time.Time) bool { return !end.IsZero() && end.Sub(now) <= endOfLifeNotice }
	// Without its installed packages, it is not known whether the host has extended support.
	if near(s.SupportEnd) && s.Unknown.Code != reason.UpdateListPending && s.List.List != nil {
		code := reason.EndOfLifeSoon
		if !now.Before(s.SupportEnd) {
			code = reason.EndOfLife
		}
		all = append(all, Concern{code, s.Release, endText(s.Release, s.SupportEnd, now) + "; upgrade or replace the host"})
	}
	for i := 0; s.Installed != nil && i < len(s.Installed.Ending); i++ {
		e := s.Installed.Ending[i]
		if end := packages.DayEnd(e.Day); near(end) {
			all = append(all, Concern{reason.PackageEndOfLife, e.Source, endText("package "+e.Source, end, now) + "; remove or replace it"})
		}
	}
	return all
}

func (s *Situation) sourceConcerns() []Concern {
	takesAll := func(p *Policy) bool { return p.Runs() && p.TakesAllUpdates() }
	code := s.Unknown.Code
	if code == reason.NoSecuritySource || code == reason.NoErrata && !slices.ContainsFunc(s.Policies, takesAll) {
		return []Concern{{code, s.Release, s.Unknown.Detail}}
	}
	return nil
}

func (s *Situation) otherUpdaters() (all []Concern) {
	if !slices.ContainsFunc(s.Policies, (*Policy).Runs) {
		return nil
	}
	for _, name := range s.Updaters {
		remedy := "turn it off on the host"
		switch name {
		case "unattended-upgrades":
			remedy = `run "systemctl disable --now apt-daily-upgrade.timer" on the host`
		case "dnf-automatic":
			remedy = `disable the timers that "systemctl list-timers 'dnf*-automatic*'" shows on the host`
		}
		all = append(all, Concern{reason.OtherUpdater, name, name + " also installs updates, outside of waves, limits and blocks; " + remedy})
	}
	return all
}

func (s *Situation) unmerged() (all []Concern) {
	for i := 0; s.Installed != nil && i < len(s.Installed.Unmerged); i++ {
		u := s.Installed.Unmerged[i]
		if u.Security || s.Advisories.FixesAt(s.Installed.Platform, u.Release) {
			all = append(all, Concern{reason.UnmergedConfig, u.Path,
				"a security update of " + u.Release.Source() + " left " + u.Path + " beside an edited file; merge it, and delete it"})
		}
	}
	return all
}

func (s *Situation) missingExploited() []Concern {
	hastens := func(p *Policy) bool { return p.Runs() && p.Packages.Exploited.Hastens() }
	if s.Advisories.ExploitedFeed() == nil && slices.ContainsFunc(s.Policies, hastens) {
		return []Concern{{reason.NoExploitedList, string(reason.NoExploitedList), advisory.NoExploitedText}}
	}
	return nil
}

func (s *Situation) partialFix() []Concern {
	if s.PartialFix == "" {
		return nil
	}
	return []Concern{{reason.PartialFix, s.PartialFix, "live patch " + s.PartialFix + " is a partial fix, because an out-of-tree module can still call an unpatched function; " +
		`unload the module that "afloat-agent status" names, or reboot into a fixed kernel`}}
}
