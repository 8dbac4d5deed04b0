package reason

// The codes of package rollouts.
var (
	UpdateListPending = Wait.define("update-list-pending", "The server has not received the host's list of pending updates yet.", noAction)
	NoUpdateList      = Wait.define("no-update-list", "The agent cannot list the host's pending updates.", explainHost)
	PackageExcluded   = Wait.define("package-excluded", "An update is left out by `packages.exclude`, or because it contains afloat's server.", "Remove the package from `packages.exclude`. To update afloat's server, name its package in `target.packages`.")
	PackageHeld       = Wait.define("package-held", "The host excludes the package, for example with `apt-mark hold` or a version lock, so it is not updated.", "Lift the exclusion on the host.")
	PackageTooNew     = Wait.define("package-too-new", "An update is younger than `packages.minAge`.", "Wait, or name the package with its version in `target.packages`.")
	PackageBlocked    = Wait.define("package-blocked", "This version failed on two hosts, or was reverted. Or the vendor's newest level was reverted.", "Wait for a fixed version, or run `afloat unblock` with the rollout or the source package.")
	DataSeries        = Wait.define("data-series", "The update takes a data store to another series, so it is irreversible.", "Back up the data first, or exclude the package.")
	NoWayBack         = Wait.define("no-way-back", "An update cannot be reverted on the host: its old version cannot be saved, or is an earlier series of a data store.", "Exclude the package, or accept the risk.")
	OtherUpdater      = Wait.define("other-updater", "Another service installs updates on the host, outside of waves and budgets.", "Disable unattended-upgrades or dnf-automatic on the host.")
	StaleUpdateList   = Wait.define("stale-update-list", "The host could not refresh its package lists, so it may miss updates.", "Check the host's access to its archives.")

	NothingToDo = Refusal.define("nothing-to-do", "No selected host needs the update, reboot or restart.", "Run `afloat rollout plan` to see the updates that are left out.")
	SetTooLarge = Refusal.define("set-too-large", "The frozen package versions do not fit into an order or a log record.", "Select fewer platforms, or exclude packages.")
)
