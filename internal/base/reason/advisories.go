package reason

// The codes of advisory data.
var (
	FixLeftOut           = Wait.define("fix-left-out", "A host needs the update for an advisory that the policy names, but the rollout would leave it out.", "Run `afloat host explain` for the cause, such as an exclusion.")
	UnknownAdvisory      = Wait.define("unknown-advisory", "No advisory data tells which update fixes an advisory or CVE that the policy names.", "Check the ID and run `afloat updates import` with OSV data, or name the packages.")
	PackageUnrated       = Wait.define("package-unrated", "A security update has a fix without a severity, so `packages.minSeverity` does not leave it out.", "Run `afloat updates import` with current OSV data.")
	PackageBelowSeverity = Wait.define("package-below-severity", "All fixes of a security update are rated below `packages.minSeverity`.", "Add a less frequent policy without `minSeverity`, or accept the need.")
	NoAdvisoryData       = Wait.define("no-advisory-data", "The server has no advisory data for an apt host's release, so only updates from the security suite count as security updates.", "Run `afloat updates import`.")
	StaleAdvisoryData    = Wait.define("stale-advisory-data", "The advisory data for a host's release is more than a week old.", "Run `afloat updates import` regularly.")
)
