package settings

import (
	"flag"
	"os"
	"regexp"
	"testing"

	"github.com/afloat-project/afloat/internal/base/flags"
)

var update = flag.Bool("update", false, "write the generated file anew")

const sampleHead = `Settings of the afloat agent. To change one, uncomment it and edit its value.
Changes to rotation and restarts apply immediately. For the others, run: systemctl restart afloat-agent
`

const sampleTail = `
# highest mode that the server may set: observe (report only) or act
#ceiling: act

# name under which this host joins (default: its host name)
#name: web-7

# labels that this host claims; rollouts ignore them until the join token or an administrator accepts them
#labels:
#  zone: a

# how this host is drained before a reboot; every key is optional
#rotation:
#  haproxy:
#    - socket: /run/haproxy/admin.sock
#      servers: [web/web-7]
#  health_url:
#    check: http://localhost:8080/healthz
#    interval: 10s
#  units: [worker.service]
#  provider: /etc/afloat/provider
#  hook_limit: 10m
#  session_limit: 5m

# services that updates never restart, and those that they always do: if one of the packages changes, or without packages if the service runs old code
#restarts:
#  never: ["postgresql*", worker.service]
#  always:
#    - {unit: shop.service, packages: [python3-django]}

# packages that are never updated or installed, also by rollouts; their services are not restarted
#exclude-packages: ["mysql-*", "/^(lib)?xen/"]

# if set, all other packages are excluded
#only-packages: ["*"]

# how this host updates itself without a server; after a change to schedule, delay or reboot, run: afloat-agent install --standalone
#standalone:
#  updates: security          # or all, or origins
#  origins: []                # archives whose updates are all installed, such as "site=download.docker.com"
#  restart: true
#  reboot: never              # or always, 02:00, or Sun 02:00-04:00
#  reboot-with-users: true
#  checks: []                 # such as {http: "http://localhost:8080/healthz"}
#  schedule: "06:00"
#  delay: 1h
#  mail: root
#  mail-on: failure           # or change, always or never
#  fallback-after: 0          # on a host that has joined: update alone after this long without the server, such as 14d
#  fallback-window: always
`

// TestSettings: the file of settings that the package brings names every setting.
func TestSettings(t *testing.T) {
	const path = "../../../packaging/agent.yaml"
	defaults := New(new(string), new(string))
	want := flags.Sample(sampleHead, defaults.Flags, "config", "state") + sampleTail
	if *update {
		must(t, os.WriteFile(path, []byte(want), 0o644))
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s is not what the flags are (%v); go test ./internal/agent/settings -run TestSettings -update writes it anew", path, err)
	}

	// bundle-cache, data-stores, skip-signals and vendor have no default to show.
	active := regexp.MustCompile(`(?m)^#([a-z]|  )`).ReplaceAllString(want, "$1")
	active = regexp.MustCompile(`bundle-cache:`).ReplaceAllString(active, "$0 http://cache:8080")
	active = regexp.MustCompile(`(?m)^vendor:`).ReplaceAllString(active, "$0 kpatch")
	active = regexp.MustCompile(`(?m)^data-stores:`).ReplaceAllString(active, "$0 [influxdb2]")
	active = regexp.MustCompile(`(?m)^skip-signals:`).ReplaceAllString(active, "$0 [nginx]")
	s, err := load(configDir(t, files{fileName: active}))
	must(t, err)
	if keys := len(defaults.readers()) - len([]string{"config", "state"}); len(s.fields) != keys {
		t.Errorf("the sample has %d settings, want %d", len(s.fields), keys)
	}
}
