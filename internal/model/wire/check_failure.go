package wire

import (
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/model/packages"
)

// maxCheckName is how much of a check identifies it in a failure, which may have been shortened.
const maxCheckName = 80

// Failure describes a failed check. Its form is part of the protocol: see FailedAlone.
func (c HealthCheck) Failure(cause string) string { return "check " + c.String() + ": " + cause }

// FailedAlone reports whether a host has failed only these checks. Agents list them after every other
// symptom, so that is so if one of them comes first.
func (all HealthChecks) FailedAlone(failure string) bool {
	if _, symptoms, found := strings.Cut(failure, packages.Unhealthy); found {
		failure = symptoms
	}
	return slices.ContainsFunc(all, func(c HealthCheck) bool {
		name := c.Failure("")
		return strings.HasPrefix(failure, name[:min(len(name), maxCheckName)])
	})
}
