package full

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/lab"
)

// shopService runs a Python program that needs the package acme-common.
const shopService = `printf '%s\n' '[Service]' 'ExecStart=/usr/bin/python3 -c "import ssl, acmecommon, http.server as h; h.HTTPServer((str(), acmecommon.PORT), h.BaseHTTPRequestHandler).serve_forever()"' \
  '[Install]' WantedBy=multi-user.target >/etc/systemd/system/shop.service
systemctl enable --quiet --now shop`

func (f *fleet) acmeCommon(version, code string) string {
	return f.deb("acme-common", version, "", map[string]string{"usr/lib/python3/dist-packages/acmecommon.py": code + "\n"})
}

// stopsDuring counts the stops of each service of the front crowd in systemd's log.
func (f *fleet) stopsDuring(h *lab.Host, do func()) map[string]int {
	const newStops = "journalctl --quiet --cursor-file=/run/cursor --output=cat --output-fields=UNIT _PID=1 MESSAGE_ID=de5b426a63be47a7b6ac3eaac82e2f6f"
	f.script(h, newStops)
	do()
	stops := map[string]int{}
	for unit := range strings.FieldsSeq(f.script(h, newStops)) {
		if slices.ContainsFunc(frontCrowd.services, func(s realService) bool { return s.unit+".service" == unit }) {
			stops[unit]++
		}
	}
	return stops
}

// downtimeRound gives equal hosts the same updates, one after another, and returns its figures. onlySteps compares
// afloat with the ordered steps, and leaves out the rest.
func downtimeRound(t *testing.T, onlySteps bool) map[string]float64 {
	count := 5
	if onlySteps {
		count = 2
	}
	f := crowdedHosts(t, frontCrowd, count)
	hosts, pending, figures := f.Hosts(), f.downloadPending(), map[string]float64{}
	f.newArchive(pending.files()...).install(f.acmeCommon("1", "PORT = 8101"))
	// With its socket, the probes themselves would start MariaDB in the middle of its update.
	f.everywhere(shopService + `
systemctl mask --quiet --now mariadb.socket mariadb-extra.socket; systemctl restart mariadb
echo '$nrconf{restart} = "a"; $nrconf{override_rc}{qr(^lab-guest)} = 0;' >/etc/needrestart/conf.d/lab.conf
echo 'Unattended-Upgrade::Origins-Pattern:: "suite=` + archiveSuite + `";' >` + localAptConfig)
	var plainStops map[string]int
	updaters := []struct{ name, script string }{
		{"afloat", "afloat-agent update --settle-for=0"},
		{"limit", f.servicesScript("ordered-steps")},
		{"peer", "apt-get -qq update && unattended-upgrade"},
	}
	for i, updater := range updaters[:min(count, len(updaters))] {
		var down map[string]float64
		stops := f.stopsDuring(hosts[i], func() {
			down = f.secondsDown(hosts[i], frontCrowd, func() {
				start := time.Now()
				t.Log(f.script(hosts[i], "exec 2>&1\n"+updater.script))
				figures["run_"+updater.name] = time.Since(start).Seconds()
			})
		})
		f.hasVersions(pending, pending.newVersions, hosts[i])
		for _, unit := range slices.Sorted(maps.Keys(down)) {
			figures["down_"+updater.name] += down[unit]
			t.Logf("%s: %s was down for %.1f s, in %d stops", updater.name, unit, down[unit], stops[unit+".service"])
		}
		if i == 0 {
			plainStops = stops
		}
	}
	figures["down_to_limit"] = figures["down_afloat"] / figures["down_limit"]
	if onlySteps {
		return figures
	}

	h := hosts[3]
	f.script(h, f.newArchive(pending.files(f.acmeCommon("2", "import no_such_module"))...).subscribe())
	var run alone.Run
	figures["updates"], figures["search_extra_stops"] = float64(len(pending.names)), 0
	for unit, n := range f.stopsDuring(h, func() { run = f.runsAlone(h, alone.Incomplete, "update") }) {
		figures["search_extra_stops"] += float64(max(0, n-plainStops[unit]))
	}
	if f.hasVersions(pending, pending.newVersions, h); len(run.Blocked) != 1 || !run.Blocked[0].Names("acme-common") {
		t.Errorf("the search has blocked %v, want acme-common", run.Blocked)
	}

	failed, sent := f.renewsProxies(hosts[4])
	control, _ := f.restartsProxies(hosts[4])
	figures["requests"], figures["requests_failed"], figures["requests_failed_by_restart"] = float64(sent), float64(failed), float64(control)
	figures["down_to_peer"] = figures["down_afloat"] / figures["down_peer"]
	figures["run_to_peer"] = figures["run_afloat"] / figures["run_peer"]
	return figures
}

// TestDowntime prints the medians of AFLOAT_ROUNDS rounds. AFLOAT_PART=steps takes half of the time.
func TestDowntime(t *testing.T) {
	onlyInASuite(t)
	rounds, _ := strconv.Atoi(os.Getenv("AFLOAT_ROUNDS")) // one without it
	all := map[string][]float64{}
	for round := range max(1, rounds) {
		t.Run(strconv.Itoa(round+1), func(t *testing.T) {
			for name, value := range downtimeRound(t, os.Getenv("AFLOAT_PART") == "steps") {
				all[name] = append(all[name], value)
			}
		})
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		unit := "count"
		if strings.Contains(name, "_to_") {
			unit = "ratio"
		} else if strings.HasPrefix(name, "down_") || strings.HasPrefix(name, "run_") {
			unit = "s"
		}
		fmt.Printf("bench downtime_%s %.2f %s\n", name, slices.Sorted(slices.Values(all[name]))[len(all[name])/2], unit)
	}
}
