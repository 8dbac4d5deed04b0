package rollout

// Origin says how a rollout was started. It is "" before log record version 8; all verdicts of such
// a rollout count in the whole fleet.
type Origin string

// The values of Origin.
const (
	OriginPolicy   Origin = "policy"   // it is a run of a stored policy
	OriginDirect   Origin = "direct"   // an operator started it
	OriginNamesake Origin = "namesake" // an operator started it under the name of a stored policy
)

// Tester returns the name under which the rollout's experience with updates is recorded. A limited key
// may give a rollout any name, so that alone must not identify it.
func (r *Rollout) Tester() string {
	if r.Limited && r.Origin != OriginPolicy {
		return r.Policy.Name + " (limited key)"
	}
	return r.Policy.Name
}

// ProvesFor returns the name by which packages.from finds the rollout's proofs, or "" if only its ID does.
func (r *Rollout) ProvesFor() string {
	if r.Origin == OriginNamesake || r.Tester() != r.Policy.Name {
		return ""
	}
	return r.Policy.Name
}

// Partial reports whether a verdict can bind the rollout's hosts without binding the whole fleet.
func (r *Rollout) Partial() bool { return r.Origin != "" && !r.Policy.Select.All() }

// FailedOwnChecks reports whether only the policy's checks saw the failure that a released agent or a live patch
// reports as text, so that it says nothing about other hosts.
func (r *Rollout) FailedOwnChecks(failure string) bool {
	return r.Partial() && r.Policy.Checks.FailedAlone(failure)
}
