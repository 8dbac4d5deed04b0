# Settings that afloat took over from this host's previous updater. You may edit them.
# agent.yaml overrides each key of standalone, and adds to exclude-packages and only-packages.
exclude-packages:
  - "db-*"
  - "/^php[78]$/"
only-packages: "lib*"
standalone:
  updates: origins
  origins: "origin=Docker\\, Inc.,suite=${distro_codename}"
  schedule: "Tue,Thu *-*-* 01:15:00"
  delay: 1h30m
  restart: false
  reboot-with-users: false
  reboot: "02:30"
  mail: "ops@example.com"
  mail-on: change
