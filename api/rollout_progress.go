package api

// RolloutChange is a rollout's progress over the hosts that need its change.
type RolloutChange struct {
	// Done is the number of hosts to which the rollout has brought its target.
	Done int `json:"done"`
	// Total adds the hosts that lack the target, and the offline ones, which may lack it.
	Total int `json:"total"`
}

// RolloutUndo is the progress of a revert, over the hosts that had the change.
type RolloutUndo struct {
	// Done is the number of hosts that have reverted.
	Done int `json:"done"`
	// Total is the number of hosts that have to.
	Total int `json:"total"`
	// Failed is the number of hosts on which the revert has failed.
	Failed int `json:"failed,omitempty"`
	// Offline is the number of hosts that revert their updates when they return.
	Offline int `json:"offline,omitempty"`
	// Packages are the updates of the latest revert, as SOURCE=VERSION. It is empty if the whole rollout is reverted.
	Packages []string `json:"packages,omitempty"`
	// Active is set while the revert has hosts to wait for. The revert of a package does not change the rollout's state.
	Active bool `json:"active"`
}
