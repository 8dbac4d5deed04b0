# Settings of the afloat agent. To change one, uncomment it and edit its value.
# Changes to rotation and restarts apply immediately. For the others, run: systemctl restart afloat-agent

# maximum number of reboots, restarts and other actions per hour, up to 64
#actions-per-hour: 6

# revert a live patch that is not yet stable if the server is unreachable for this long, plus up to 25% jitter; at least 3m (default: never)
#alone-for: 0

# URL of an HTTP cache for bundles, such as http://cache:8080; the agent falls back to the server after an error, a wrong file or 20s
#bundle-cache:

# further packages whose updates are irreversible if they change the series; NAME:N takes N numbers of the version as the series (default 2)
#data-stores:

# maximum number of live patch loads per hour, up to 64
#loads-per-hour: 12

# log level: debug, info, warn or error
#log: info

# file for the afloat_agent_* metrics, for the node exporter's textfile collector; not written if its directory does not exist
#metrics: /var/lib/prometheus/node-exporter/afloat.prom

# disk limit in MB for the package files that reverts need; those of the last 3 updates are kept even above it
#package-cache-mb: 2048

# allow rollouts to install and revert package updates on this host, and the agent to refresh its package lists
#packages: false

# disable key rotation: trust only the publisher keys in publishers.d, and not the successors that they have signed
#pinned-keys-only: false

# run the HTTP, TCP and unit checks of policies; if false, a policy that has checks does not change this host
#policy-checks: true

# how long a new live patch or package update must run without a kernel fault or failed health check to count as stable (proven)
#proven-after: 10m

# allow rollouts to drain this host and replace it with a new machine
#replaceable: false

# memory limit in MB for the modules of earlier live patches, which stay loaded until the next boot
#retired-mb: 64

# send the server the last log lines of a failed service, and what failed hooks, checks and package scripts have printed; if false, they stay on the host
#service-logs: true

# how long each service that a package update restarted must stay up before the host returns to rotation
#settle-for: 10s

# turn off the built-in checks and hints for these services or kinds of signal, such as nginx, "php*" or way-in; "*" turns off all
#skip-signals:

# how long the kernel may take to switch all tasks to a live patch before the agent reverts it
#stall-after: 1m

# how often to refresh the package lists if packages is set, with 10% jitter; 0 leaves that to another program, also when the server asks
#updates-refresh: 6h

# allow rollouts to apply and revert this vendor's live patches: kpatch, suse, canonical, ksplice or kernelcare
#vendor:

# how often to ask that vendor for new live patches, with 10% jitter
#vendor-refresh: 1h

# how long the host may take to pass its health checks after a reboot or other action; a new kernel then falls back to the previous one
#verify-within: 10m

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
