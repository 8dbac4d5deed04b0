package reason

// The codes of conditions that keep a fleet from being patched, and that no rollout reports.
var (
	RolloutStalled        = Wait.define("rollout-stalled", "A running rollout has been unable to start any host for close to an hour, because hosts are offline or set aside.", "Bring the hosts back, or remove them with `afloat host revoke`.")
	PolicySuspended       = Wait.define("policy-suspended", "Hosts lack security updates, and the stored policy that would install them is suspended.", "Run `afloat policy resume`.")
	SecurityUpdateOverdue = Wait.define("security-update-overdue", "A host has needed a security update for more than 14 days.", "Run `afloat updates --security`. Apply a policy that installs the update, or exclude it.")
	OutOfRotation         = Wait.define("out-of-rotation", "afloat has drained the host, and the host cannot return to rotation.", "Run `afloat host explain`, and repair the host. It returns by itself.")
)
