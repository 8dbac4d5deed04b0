package command

// NextStep returns the hint for a refusal that has none of its own.
func (s Subject) NextStep() string {
	switch s {
	case AboutID:
		return "run \"afloat rollout list\""
	case AboutPhase:
		return "run \"afloat rollout status ROLLOUT\" to see its state and the reason"
	case AboutTarget:
		return "choose a target that the hosts support, such as target: {live: NAME}"
	case AboutBudget:
		return "set groupBy to a label that the hosts have; run \"afloat host list\" to see the labels"
	case AboutRival:
		return "wait with \"afloat rollout watch ID\", or abort that rollout first; hosts keep its changes"
	case AboutHost:
		return "run \"afloat host explain HOST\""
	case AboutMissing:
		return "run \"afloat bundle list\" to see the catalog, or \"afloat bundle add FILE\" to add the bundle"
	case AboutBundles:
		return "to unblock a reverted bundle, run \"afloat unblock NAME --reason WHY\"; a withdrawn one must be rebuilt under another --name"
	}
	return ""
}
