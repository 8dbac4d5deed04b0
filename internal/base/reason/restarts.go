package reason

const restartByName = "Restart it at a time of your choice, for example with `target: {restart: UNIT}`."

// The codes of a service that runs old code, and that afloat does not restart by itself.
var (
	RestartNever        = Wait.define("restart-never", "A policy lists the service in `restarts.never`.", restartByName)
	RestartNeverHost    = Wait.define("restart-never-host", "The host's `agent.yaml` lists the service in `restarts.never`.", "Restart it on the host, or reboot the host.")
	RestartNeedrestart  = Wait.define("restart-needrestart", "The host's needrestart configuration exempts the service.", restartByName+" To overrule needrestart, list it in `restarts.always` of the host's `agent.yaml`.")
	RestartExcluded     = Wait.define("restart-excluded", "The service belongs to a package that the policy excludes.", restartByName)
	RestartUnsafe       = Wait.define("restart-unsafe", "A restart of the service can end sessions or stop other workloads, so afloat exempts it by default.", restartByName+" To change the default, list it in `restarts.always`.")
	RestartByReboot     = Wait.define("restart-by-reboot", "Only a reboot renews the service safely, as with D-Bus.", "Reboot the host, for example with `target: {reboot: needed}`.")
	RestartJob          = Wait.define("restart-job", "The unit is a running job, such as a backup, which afloat lets finish.", noAction)
	RestartUserUnit     = Wait.define("restart-user-unit", "The service is a user's own service manager, or belongs to one.", "Run `systemctl --user restart` with the service's name as that user, or `systemctl --user daemon-reexec` for the manager itself. A reboot renews both.")
	RestartRefused      = Wait.define("restart-refused", "The unit refuses manual restarts, or its unit file is gone.", "Reboot the host.")
	RestartPropagates   = Wait.define("restart-propagates", "systemd would restart an exempt service together with this one.", restartByName)
	RestartNeedsStopped = Wait.define("restart-needs-stopped", "The service depends on one that someone else had stopped, for example for a backup.", "Start a rollout with `target: {restart: needed}`.")
	RestartInterpreted  = Wait.define("restart-interpreted", "A module of the service's language was updated, and afloat cannot tell whether the service has loaded it.", "List the service in `restarts.always`, or start a rollout with `target: {restart: needed}`.")
	RestartNotOrdered   = Wait.define("restart-not-ordered", "The policy has `packages.then: nothing`.", "Start a rollout with `target: {restart: needed}`.")
)

// ConfigTestFailed is the code of a host on which a restart would fail.
var ConfigTestFailed = Wait.define("config-test-failed", "A service's configuration on disk fails its test, so afloat has not restarted it.", "Repair the configuration. afloat tries again by itself, or at once after `afloat host release`.")
