package restart

import (
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/reason"
)

// Negligible reports whether the old code of a unit that is left for a reason needs nobody's attention.
func Negligible(unit string, code reason.Code) bool { return code == reason.RestartJob || Idle(unit) }

// Due reports whether the service runs old code that somebody has to renew.
func (s *Service) Due() bool { return s.Stale != "" && !Negligible(s.Unit, s.Exempt) }

// AnyDue reports whether any of the services is due.
func AnyDue(all []Service) bool {
	return slices.ContainsFunc(all, func(s Service) bool { return s.Due() })
}

// CodeOf returns why a unit keeps its old code, or "" if it is not left.
func (o Outcome) CodeOf(unit string) reason.Code {
	for _, l := range o.Left {
		if l.Unit == unit {
			return l.Code
		}
	}
	return ""
}

// String describes the outcome as something that has happened.
func (o Outcome) String() string {
	text := "restarted no service"
	if len(o.Restart) > 0 {
		text = "restarted " + strings.Join(o.Restart, ", ")
	}
	var left []string
	for _, l := range o.Left {
		if !Negligible(l.Unit, l.Code) {
			left = append(left, l.Unit)
		}
	}
	if len(left) > 0 {
		text += "; left with old code: " + strings.Join(left, ", ")
	}
	return text
}

// Why returns, in a few words, the reason for which a service is not restarted.
func Why(code reason.Code) string {
	switch code {
	case reason.RestartNever:
		return "a policy lists it in restarts.never"
	case reason.RestartNeverHost:
		return "the host lists it in restarts.never"
	case reason.RestartNeedrestart:
		return "the host's needrestart configuration exempts it"
	case reason.RestartExcluded:
		return "the policy excludes its package"
	case reason.RestartUnsafe:
		return "a restart could disrupt other work"
	case reason.RestartByReboot:
		return "only a reboot renews it"
	case reason.RestartJob:
		return "it is a running job"
	case reason.RestartUserUnit:
		return "it belongs to a user's service manager"
	case reason.RestartRefused:
		return "it refuses manual restarts, or its unit file is gone"
	case reason.RestartPropagates:
		return "an exempt service would restart with it"
	case reason.RestartNeedsStopped:
		return "it depends on a service that someone else had stopped"
	case reason.ConfigTestFailed:
		return "it would not start again with its present configuration"
	case reason.RestartInterpreted:
		return "it may have loaded an updated module"
	case reason.RestartNotOrdered:
		return `the policy has "then: nothing"`
	default:
		return string(code)
	}
}
