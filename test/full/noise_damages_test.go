package full

import (
	"fmt"
	"time"
)

// noiseDamage is a damage of the stack suite, or a bad version of the package store.
type noiseDamage struct {
	name string
	damage
	// stays is set if no undo ends the damage, so that the update can only be kept from other hosts.
	stays bool
	// shared is set if the bad package is store, and not app.
	shared bool
	// needsPeers is set if only the comparison with two unchanged hosts shows the damage.
	needsPeers bool
}

func (b *noiseDamage) packageName() string {
	if b.shared {
		return "store"
	}
	return "app"
}

// harmlessApp is the package app in a run that does not damage it.
var harmlessApp = app{program: appListens, postinst: appStarts}

// burningApp uses a percentage of one core.
func burningApp(percent int) app {
	return app{postinst: appStarts, program: fmt.Sprintf(`exec perl -e '
sub used { my ($user, $system) = times; $user + $system }
while (sleep 1) { do { $sum += $_ for 1 .. 5000 } while used() < (time - $^T) * %d / 100 }'`, percent)}
}

// slowDamage is how long a host must be watched for a damage that takes time to show.
const slowDamage = 30 * time.Second

var (
	needsDisk = app{program: appListens, postinst: "[ ! -e /etc/disk-is-gone ] || { echo 'the boot disk does not exist' >&2; exit 1; }\n" + appStarts}
	strictApp = app{program: "[ ! -s /etc/app.conf ] || { echo 'invalid /etc/app.conf' >&2; exit 1; }\n" + appListens, postinst: appStarts}

	stoppedService = &noiseDamage{name: "stopped-service", damage: damage{
		good:   app{program: "exec sleep infinity", postinst: appRestarts},
		bad:    app{program: "exec sleep infinity", preinst: "systemctl stop app"},
		intact: "systemctl is-active app",
	}}
	closedPort = &noiseDamage{name: "closed-port", damage: damage{
		good:   app{program: appListens, postinst: appRestarts},
		bad:    app{program: "exec sleep infinity", postinst: appRestarts},
		intact: appAnswers,
	}}
	faultingWorkers  = &noiseDamage{name: "crashing-workers", damage: crashingWorkers(`perl -e 'unpack "p", pack "Q", 8'`)}
	signalledWorkers = &noiseDamage{name: "signalled-workers", damage: crashingWorkers(`sh -c 'kill -SEGV $$'`)}
	failingScript    = &noiseDamage{name: "failing-script", damage: damage{good: needsDisk, bad: needsDisk, setup: "touch /etc/disk-is-gone", intact: appAnswers}}
	lostRoutes       = &noiseDamage{name: "lost-routes", stays: true, damage: damage{
		good:   harmlessApp,
		bad:    app{program: appListens, postinst: "ip rule del fwmark 0x200 || true\nip route flush table 100\nip route flush 10.244.1.0/24"},
		setup:  "ip route add 10.244.1.0/24 via 10.0.2.2\nip route add 10.245.0.0/16 via 10.0.2.2 table 100\nip rule add fwmark 0x200 lookup 100",
		intact: "ip route | grep -q 10.244.1.0",
	}}
	flushedFirewall = &noiseDamage{name: "flushed-firewall", stays: true, damage: damage{
		good:   harmlessApp,
		bad:    app{program: appListens, postinst: "nft flush ruleset"},
		setup:  "nft 'add table inet filter; add chain inet filter input { type filter hook input priority 0; }; add rule inet filter input tcp dport 9000 iifname eth0 drop'",
		intact: "nft list ruleset | grep -q 9000",
	}}
	latentError = &noiseDamage{name: "latent-untested", stays: true, damage: damage{
		good: strictApp, bad: strictApp, setup: "echo typo >/etc/app.conf", intact: appAnswers,
	}}
	processorTime = &noiseDamage{name: "processor-time", stays: true, needsPeers: true, damage: damage{
		good: burningApp(1), bad: burningApp(10), intact: "systemctl is-active app", soak: time.Minute,
	}}
	// refusedClients is a database that runs and listens, and answers only on loopback.
	refusedClients = &noiseDamage{name: "shared-service", shared: true, damage: damage{good: harmlessApp, bad: harmlessApp, intact: apiAnswers}}
)

// badRuns are the 20 runs with a bad update, in the order of their seeds.
var badRuns = []struct {
	bad   *noiseDamage
	fleet bool
}{
	{closedPort, false}, {closedPort, true}, {faultingWorkers, false}, {lostRoutes, true}, {refusedClients, false},
	{stoppedService, true}, {failingScript, false}, {faultingWorkers, true}, {lostRoutes, false}, {stoppedService, false},
	{failingScript, true}, {signalledWorkers, false}, {flushedFirewall, true}, {latentError, false}, {processorTime, true},
	{flushedFirewall, false}, {signalledWorkers, true}, {closedPort, false}, {latentError, true}, {refusedClients, true},
}
