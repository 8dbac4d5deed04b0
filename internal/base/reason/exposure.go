package reason

// The codes of what a host lacks although its package manager offers nothing.
var (
	EndOfLife        = Wait.define("end-of-life", "The host's release gets no more security updates, so its exposure is unknown.", "Upgrade or replace the host, or add the archives of the extended support.")
	EndOfLifeSoon    = Wait.define("end-of-life-soon", "The support of the host's release ends within 90 days.", "Upgrade or replace the host, or accept `end-of-life-soon` until then.")
	PackageEndOfLife = Wait.define("package-end-of-life", "The distribution has ended the security support of an installed package, or ends it within 90 days.", "Remove or replace the package, or accept `package-end-of-life:NAME`.")
	NoSecuritySource = Wait.define("no-security-source", "The host has no source of its distribution's security updates, so its exposure is unknown.", "Add the source on the host, and run `afloat host refresh`.")
	NoErrata         = Wait.define("no-errata", "The host's repositories do not say which of its pending updates are security updates.", "Mirror the repositories with their `updateinfo`, or use `packages: all`.")
	FixNotOffered    = Wait.define("fix-not-offered", "The advisory data has a fixed version of an installed package, and none of the host's sources offers it.", "Run `afloat host refresh`. Then check the host's sources, pins and mirror, or remove the package.")
	UnmergedConfig   = Wait.define("unmerged-configuration", "A security update has a new version of a configuration file that was edited on the host.", "Merge the new file into the edited one, and delete it.")
	QuorumMemberDown = Wait.define("quorum-member-down", "A member of a stored quorum fails its health checks, so fewer other members, or none, can be changed.", "Repair the service that the policy's checks test.")
	PartialFix       = Wait.define("partial-fix", "A live patch changes the signature of an exported function, and an out-of-tree module on the host can still call the unpatched version.", "Unload the module that `afloat-agent status` names, or reboot into a fixed kernel.")
	ShieldOrphaned   = Wait.define("shield-orphaned", "A shield waits for the fix of a CVE that is not in the server's CVE data, so no kernel lifts it.", "If the CVE was rejected, revert the shield's rollout. Otherwise run `afloat cve update --send`.")
	NoExploitedList  = Wait.define("no-exploited-list", "A policy has `packages.exploited`, but the server has no list of exploited CVEs.", "Import CISA's list with `afloat updates import`, or start the server with `--advisories`.")
	UnknownOrigin    = Wait.define("unknown-origin", "No selected host has packages from an origin in `packages.origins`.", "Compare it with the ORIGIN column of `afloat updates`.")
	AdvisoriesFailed = Wait.define("advisory-refresh-failed", "The server cannot refresh its advisory data from a source in `--advisories`.", "Check the source, and the server's access to it.")
)
