package reason

// The codes of conditions that keep a fleet from being patched, and that no rollout reports.
var (
	RolloutStalled        = Wait.define("rollout-stalled", "A running rollout has been unable to start any host for close to an hour, because hosts are offline, skipped or not eligible, or a budget's load is unknown. A high load counts after a day, and a wait for a peer that is down at once.", "Bring the hosts back, or remove them with `afloat host revoke`. For a load, check `loadQuery` and `headroom`.")
	PolicySuspended       = Wait.define("policy-suspended", "Hosts lack security updates, and the stored policy that would install them is suspended.", "Run `afloat policy resume`.")
	SecurityUpdateOverdue = Wait.define("security-update-overdue", "A host lacks a security update past the deadline of its severity.", "Run `afloat need list`. Apply a policy that installs the update, or accept the need.")
	FixOverdue            = Wait.define("fix-overdue", "A host lacks a live patch, a reboot or a restart past the deadline of its severity.", "Run `afloat need list`. Start a rollout, or accept the need.")
	CVEExploited          = Wait.define("cve-exploited", "Hosts lack the fix of a CVE that is known to be exploited, and nothing is applying it.", "Run `afloat need list CVE`. Start a rollout with `target.cve`, or accept the need.")
	NoPolicy              = Wait.define("no-policy", "No rollout or scheduled policy takes the need.", "Start a rollout, apply a policy, or accept the need.")
	NeedAccepted          = Wait.define("need-accepted", "An operator has accepted the need until a date.", "Run `afloat need accepted`.")
	SilenceFailed         = Wait.define("silence-failed", "The server cannot create or end the Alertmanager silence of a drained host. Patching continues, and the host may page.", "Check Alertmanager and the server's `alertmanager` settings, or give the host a unique `instance` label.")
	WriteFailed           = Wait.define("write-failed", "The server cannot write some of its data, for example because its disk is full.", "Run `afloat server doctor`, and free some space. The server recovers by itself.")
	OutOfRotation         = Wait.define("out-of-rotation", "afloat has drained the host, and the host cannot return to rotation.", "Run `afloat host explain`, and repair the host. It returns by itself.")
)
