package reason

// Codes of policies that follow a feed.
var (
	FeedUnusable   = Wait.define("feed-unusable", "The feed is unknown, unread, expired or refused. It starts no rollout, and hosts keep their patches.", "Run `afloat feed list`, and check the publisher.")
	AwaitingBundle = Wait.define("awaiting-bundle", "The feed's newest bundle for a kernel was reverted or withdrawn, so the policy waits for a newer one.", "Exclude the faulty fix on the publisher, or wait for its correction. If the bundle was not at fault, run `afloat unblock`.")
	BundleTooNew   = Wait.define("bundle-too-new", "The feed's newest bundle for a kernel has not reached the policy's minimum age.", "Wait, or lower `feed.minAge`.")
	CVEOverdue     = Wait.define("cve-overdue", "A severe CVE is open on some host past the deadline of a policy that follows a feed.", "Run `afloat cve explain CVE`, then patch, shield or reboot the hosts.")
)
