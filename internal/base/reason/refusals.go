package reason

// The codes of the server's error responses. There is one code for each thing that a script
// would treat differently, so many messages share a code.
var (
	InvalidRequest = Refusal.define("invalid-request",
		"The request is malformed, or one of its values is invalid or out of range.",
		"Correct the value that the message names.")
	RequestTooLarge = Refusal.define("request-too-large",
		"The request body, selector or file exceeds a size limit.",
		"Send less. Select many hosts by a label instead of by name.")
	NoSuchRoute = Refusal.define("no-such-route",
		"The server has no such path, or the path does not allow the method.",
		"Look up the route in `/v1/openapi.json`.")
	NotFound = Refusal.define("not-found",
		"The host, rollout, bundle, token, key, shard or CVE does not exist.",
		"Check the name with the matching `list` command.")
	AmbiguousName = Refusal.define("ambiguous-name",
		"The name or digest prefix matches more than one object.",
		"Use the full ID or digest.")

	Unauthenticated = Refusal.define("unauthenticated",
		"The request has no credentials, or the server does not accept them.",
		"Send a valid API key, or sign in again. `afloat access create` creates a key.")
	KeyExpired = Refusal.define("key-expired",
		"The API key has expired or was revoked.",
		"Ask an administrator for a new key: `afloat access create`.")
	PermissionDenied = Refusal.define("permission-denied",
		"The caller's role, or the hosts that its key is limited to, do not allow the request.",
		"Use a key or account with the role that the message names.")
	ApprovalRequired = Refusal.define("approval-required",
		"The change needs a second operator, and the one who made it cannot approve it.",
		"Ask a second operator to run the command that the message names.")

	TokenInvalid = Refusal.define("token-invalid",
		"The join token is unknown or malformed, or does not apply to this host.",
		"Copy the whole token again, or run `afloat token create`.")
	TokenExpired = Refusal.define("token-expired",
		"The join token has expired, has no uses left or was revoked.",
		"Run `afloat token create`.")
	IdentityInvalid = Refusal.define("identity-invalid",
		"The server does not know the host, or cannot verify its key, signature or nonce.",
		"The agent retries. If the error persists, join the host again.")
	IdentityRevoked = Refusal.define("identity-revoked",
		"The host was revoked.",
		"Remove the host's identity file and join again with a new token.")
	ProtocolMismatch = Refusal.define("protocol-mismatch",
		"The agent and the server use incompatible wire versions.",
		"Upgrade the older one.")
	WrongShard = Refusal.define("wrong-shard",
		"The label would move a host to another shard.",
		"Join the host to a server of that shard.")

	InvalidPolicy = Refusal.define("invalid-policy",
		"The policy does not parse, or has an invalid value.",
		"Run `afloat policy check FILE`.")
	InvalidBudget = Refusal.define("invalid-budget",
		"A budget covers no hosts, or some selected hosts are in no budget.",
		"Correct the budget's `select` or `groupBy`, or add a budget for all hosts.")
	NoMatchingHosts = Refusal.define("no-matching-hosts",
		"The selector of the command, the policy or a wave matches no hosts.",
		"Compare it with the labels in `afloat host list`.")
	TargetUnavailable = Refusal.define("target-unavailable",
		"No selected host can carry out the policy's target.",
		"Follow the hint: enable the action on the hosts, or correct the target.")
	TargetBlocked = Refusal.define("target-blocked",
		"The target was reverted, crashed hosts in an aborted rollout, or has no usable bundle.",
		"Build a corrected patch under a new name. If the target was not at fault, run `afloat unblock`.")
	RolloutConflict = Refusal.define("rollout-conflict",
		"Another active rollout has the same target, or an incompatible target on the same hosts.",
		"Wait for that rollout, or start with `--supersede`.")
	RevertIncomplete = Refusal.define("revert-incomplete",
		"Hosts keep the target because another rollout also applied it. `partial` is true if this revert started.",
		"Revert the other rollout too.")
	InvalidState = Refusal.define("invalid-state",
		"The object's current state does not allow the command, such as resuming a finished rollout.",
		"Check the state. The command may not be needed.")
	FleetStopped = Refusal.define("fleet-stopped",
		"An emergency stop is in effect, so no rollout can start.",
		"Run `afloat resume --all` once it is safe.")
	NotConfigured = Refusal.define("not-configured",
		"The request needs a server setting that is not set, such as `prometheus` or `provider`.",
		"Add the setting and restart the server.")

	InvalidBundle = Refusal.define("invalid-bundle",
		"The file is not a valid bundle or withdrawal list.",
		"Check it with `afloat bundle inspect`, then copy or build it again.")
	UntrustedPublisher = Refusal.define("untrusted-publisher",
		"The bundle or withdrawal list is not signed by a publisher that the server trusts.",
		"Sign it with a trusted key, or add the public key to the server's `publishers` directory.")
	BundleExists = Refusal.define("bundle-exists",
		"The catalog has a different bundle with the same name for the same kernel.",
		"Withdraw that bundle, or build under another name.")
	BundleWithdrawn = Refusal.define("withdrawn-bundle",
		"The bundle was withdrawn, which is permanent.",
		"Build the fix again under another name.")
	OutdatedData = Refusal.define("outdated-data",
		"The uploaded CVE data or withdrawal list is older or less complete than the server's.",
		"Update it and upload it again.")

	RateLimited = Refusal.define("rate-limited",
		"The client sent too many requests.",
		"Retry after the time in the `Retry-After` header.")
	ConnectionUnavailable = Refusal.define("connection-unavailable",
		"The server cannot accept an agent's WebSocket, because it is starting or has no connection left.",
		"The agent retries by itself. If the error persists, raise the server's open file limit.")
	NoLeader = Refusal.define("no-leader",
		"No server is leader, or the leader changed. The request was not carried out.",
		"Retry in a few seconds. If the error persists, run `afloat server doctor`.")
	OutcomeUnknown = Refusal.define("outcome-unknown",
		"The request was forwarded to the leader, which did not respond. It may have been carried out.",
		"Check the result before you retry.")
	InternalError = Refusal.define("server-error",
		"The server failed, for example because its store is unreachable.",
		"Read the server's log, and run `afloat server doctor`.")
)
