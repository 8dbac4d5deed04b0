package executor

import (
	"context"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/evidence"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/host/compare"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// isOfService reports whether a symptom is the failure of one service.
func isOfService(s verdict.Symptom) bool {
	codes := []verdict.Code{verdict.UnitFailed, verdict.UnitCrashes, verdict.ListenerLost, verdict.ConfigFails, verdict.LinkFails, verdict.AnswerFails}
	return slices.Contains(codes, s.Code) && strings.HasSuffix(s.Unit, ".service")
}

// unrelatedTo returns converge.Fault.Unrelated for a trial with a symptom. It takes in all else that the checks have
// found, because the service may only have followed another one.
func (h *Executor) unrelatedTo(ctx context.Context, of converge.InstalledSet, symptom verdict.Symptom) []string {
	found := append([]verdict.Observation{{Symptom: symptom}}, h.hands.damage.wrong...)
	for _, t := range h.hands.updating.downs.Failed {
		found = append(found, t.Observation())
	}
	var services []string
	for _, o := range found {
		if !isOfService(o.Symptom) {
			return nil
		}
		services = append(services, o.Unit)
	}
	return h.hands.Packages.Unrelated(ctx, []converge.InstalledSet{of}, slices.Compact(slices.Sorted(slices.Values(services)))...)
}

// PortChecks are Checks that can tell who holds a service's port.
type PortChecks interface {
	Taken(before compare.Snapshot, service string) (string, error)
}

var _ PortChecks = (*probe.Host)(nil)

// takenPort returns converge.Fault.Taken. It may run beside Step, given a copy of the journal.
func (h *Executor) takenPort(j *converge.Journal, symptom verdict.Symptom) string {
	checks, able := h.hands.checks.(PortChecks)
	if !able || !mayLackPort(symptom) {
		return ""
	}
	c, _ := h.comparisonFor(j.OrderedAction) // compareWith reports a damaged file
	if c == nil {
		return ""
	}
	taken, err := checks.Taken(c.Snapshot, symptom.Unit)
	if err != nil {
		h.log.Warn("cannot find out who holds the ports of a service", "unit", symptom.Unit, "err", err)
	}
	return taken
}

func mayLackPort(s verdict.Symptom) bool {
	return s.Code == verdict.UnitFailed || s.Code == verdict.UnitCrashes || s.Code == verdict.ListenerLost
}

// unexplainedOf returns the symptoms that the checks of the last action ignore.
func unexplainedOf(j *converge.Journal) []verdict.Observation {
	if j.Update == nil || j.OrderedAction == nil || j.Update.Nonce != j.OrderedAction.Nonce {
		return nil
	}
	return j.Update.Unexplained()
}

// excusingUnexplained returns the downs with a foreign stop for each service that still has its unexplained symptom.
func excusingUnexplained(j *converge.Journal, downs update.Downs, scope update.Scope) update.Downs {
	failing := slices.Concat(scope.Failing, scope.Lost, downs.KnockedOver())
	var services []string
	for _, o := range unexplainedOf(j) {
		if slices.Contains(failing, o.Unit) {
			services = append(services, o.Unit)
		}
	}
	return downs.Excusing(services)
}

// markingUnexplained tells those stops from the ones that someone has asked for.
func markingUnexplained(j *converge.Journal, stops []evidence.Stop) []evidence.Stop {
	for _, o := range unexplainedOf(j) {
		if i := slices.IndexFunc(stops, func(s evidence.Stop) bool { return s.Unit == o.Unit }); i >= 0 {
			stops[i].Unexplained = o.Text
		}
	}
	return stops
}
