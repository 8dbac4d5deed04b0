package full

import (
	"fmt"
	"time"
)

// moment is a point in a host's update. A script of a package or of apt announces it and waits, unless the run's progress shows it.
type moment string

const (
	beforeRun   moment = "start"
	lockWait    moment = "lock-wait" // the agent waits for dpkg's lock
	inHook      moment = "hook"      // apt's Pre-Install-Pkgs
	unpacking   moment = "unpack"    // libcipher's preinst
	configuring moment = "configure" // libcipher's postinst
	inDebconf   moment = "debconf"   // pager's postinst
	storeDown   moment = "store-down"
	dpkgEnded   moment = "installed" // apt's Post-Invoke
	inWatch     moment = "watch"
)

// anyMoment are the moments of a disturbance that does not depend on the update.
var anyMoment = []moment{unpacking, configuring, inWatch, inWatch}

// disturbance is something that happens to a host and is no update's fault. All its scripts must succeed.
type disturbance struct {
	name    string
	moments []moment
	// subject is what it acts on. A run has one disturbance per subject.
	subject string
	// costly is set if it may keep an update out until the next run.
	costly bool
	// remote is set if begin and end run on the shared database.
	remote bool
	// fleetLimit, if set, bounds its duration while a host of a fleet is drained. After a longer one, an operator must resume the rollout.
	fleetLimit time.Duration

	begin string
	// felt checks on the updating host that the disturbance has begun.
	felt string
	// untouched checks before end that nothing has reversed begin.
	untouched string
	end       string
}

// stopsUnit returns a job that stops a service, and starts it when it is done.
func stopsUnit(name, unit string) disturbance {
	lastStart := "systemctl show --property=InactiveExitTimestampMonotonic " + unit
	return disturbance{
		name: name, subject: unit, moments: anyMoment,
		begin:     fmt.Sprintf("systemctl stop %s\n%s >/run/noise/%[1]s", unit, lastStart),
		untouched: lastStart + " | cmp /run/noise/" + unit,
		end:       "systemctl start " + unit,
	}
}

// signalsUnit returns a script that signals the main process of a service without systemd's knowledge.
func signalsUnit(signal, unit string) string {
	return fmt.Sprintf("pid=$(systemctl show --value --property=MainPID %s)\n[ $pid -gt 0 ]\nkill -%s $pid", unit, signal)
}

const apiAnswers = "busybox wget -q -O /dev/null http://127.0.0.1:8100/cgi-bin/health"

var (
	backupStop         = stopsUnit("backup-stop", "ledger")
	certificateRenewal = stopsUnit("certificate-renewal", "nginx")
	backupUnmount      = disturbance{
		name: "backup-unmount", subject: "share", moments: anyMoment,
		begin: "umount /srv/share", untouched: "! mountpoint -q /srv/share", end: "mount /srv/share",
	}
	deployment = disturbance{
		name: "deployment", subject: "supervisor", moments: anyMoment,
		begin: "timeout 60 sh -c 'until supervisorctl restart shop; do sleep 0.5; done'",
	}
	workerExit = disturbance{
		name: "worker-exit", subject: "mailer", moments: anyMoment,
		begin: signalsUnit("USR1", "mailer"),
	}
	logRotation = disturbance{
		name: "log-rotation", subject: "mailer", moments: anyMoment,
		begin: "logrotate --force /etc/logrotate-site.conf\njournalctl --rotate",
	}
	killedProcess = disturbance{
		name: "killed-process", subject: "mailer", moments: anyMoment, costly: true,
		begin: signalsUnit("KILL", "mailer"),
	}
	// killedService has no automatic restart, so it stays down until someone starts it.
	killedService = disturbance{
		name: "killed-service", subject: "ledger", moments: anyMoment, costly: true,
		begin: signalsUnit("KILL", "ledger"), end: "systemctl start ledger",
	}
	// dependentWorkers adds an update that stops the local database, until one worker has reached its start limit.
	dependentWorkers = disturbance{
		name: "dependent-workers", subject: "store", moments: []moment{storeDown},
		begin: "timeout 60 sh -c 'until systemctl is-failed --quiet worker-after; do sleep 0.2; done'",
		felt:  "! systemctl is-active worker-requires",
	}
	failingHook = disturbance{
		name: "failing-hook", subject: "apt", moments: []moment{inHook}, costly: true,
		begin: "touch /run/noise/pool-busy", end: "rm /run/noise/pool-busy",
	}
	leftoverHook = disturbance{
		name: "leftover-hook", subject: "apt", moments: []moment{unpacking},
		begin: "touch /run/noise/leftover-hook", end: "rm /run/noise/leftover-hook",
	}
	debconfLock = disturbance{
		name: "debconf-lock", subject: "apt", moments: []moment{inDebconf}, costly: true,
		begin: `systemd-run --quiet --unit=debconf-session flock /var/cache/debconf/config.dat sh -c 'touch /run/noise/locked; exec sleep infinity'
timeout 60 sh -c 'until [ -e /run/noise/locked ]; do sleep 0.1; done'`,
		end: "systemctl stop debconf-session",
	}
	dpkgLock = disturbance{
		name: "dpkg-lock", subject: "apt", moments: []moment{beforeRun}, costly: true,
		begin: `systemd-run --quiet --unit=other-apt python3 -c 'import fcntl, signal
lock = open("/var/lib/dpkg/lock-frontend", "w"); fcntl.lockf(lock, fcntl.LOCK_EX); open("/run/noise/locked", "w"); signal.pause()'
timeout 60 sh -c 'until [ -e /run/noise/locked ]; do sleep 0.1; done'`,
		end: "systemctl stop other-apt",
	}
	databaseOutage = disturbance{
		name: "database-outage", subject: "database", moments: anyMoment, costly: true, remote: true, fleetLimit: noiseVerify / 3,
		begin: "systemctl stop store", felt: "! " + apiAnswers, end: "systemctl start store",
	}
)

// disturbances are all that a seed can draw.
var disturbances = []disturbance{
	backupStop, killedProcess, certificateRenewal, failingHook, dependentWorkers, databaseOutage, backupUnmount,
	debconfLock, deployment, killedService, leftoverHook, workerExit, dpkgLock, logRotation,
}
