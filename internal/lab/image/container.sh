#!/usr/bin/env bash
# container.sh ROOT WORK PACKAGES CODENAME: writes the root directory that container hosts start from, with further
# packages, each after a comma. An empty CODENAME is this machine's. WORK is a directory for temporary files. Needs root.
set -euo pipefail
root=$1 work=$2 more=$3
. /etc/os-release
codename=${4:-$VERSION_CODENAME}
mkdir -p "$work"

# Without the security and updates suites, so that the hosts have real updates pending.
apt-get indextargets --format "deb \$(SITE) $codename \$(COMPONENT)" 'Created-By: Packages' 'Origin: Debian' "Codename: $VERSION_CODENAME" >"$work/sources"
# Java's packages need the directories of the manual.
mmdebstrap --quiet --mode=root --variant=minbase --format=directory \
  --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
  --include="systemd,systemd-sysv,dbus,iproute2,procps,ca-certificates,nginx-light,busybox,curl$more" \
  "$codename" "$root" "$work/sources"

# A package may have left a link, as systemd-resolved does for resolv.conf. Writing through it would leave the image.
put() { mkdir -p "$(dirname "$root$1")" && rm -f "$root$1" && cat >"$root$1"; }

rm -f "$root"/etc/apt/sources.list.d/* "$root/etc/hostname"
: | put /etc/apt/sources.list
: | put /etc/resolv.conf
: | put /etc/machine-id
printf '127.0.0.1 localhost\n10.0.2.2 lab\n' | put /etc/hosts
mkdir -p "$root/lab" "$root/var/log/journal"

put /etc/nginx/sites-available/default <<'END'
server {
  listen 8000 default_server;
  access_log off;
  default_type application/json;
  location / { return 200 '{"host":"$hostname"}\n'; }
  location = /healthz { return 200 'ok\n'; }
}
END

put /etc/systemd/system/lab-guest.service <<'END'
[Unit]
Description=Runs the lab's commands in this container

[Service]
ExecStart=/lab/lab-guest control
Restart=always
RestartSec=1s

[Install]
WantedBy=multi-user.target
END
chroot "$root" systemctl --quiet enable nginx lab-guest
chroot "$root" systemctl --quiet mask apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer \
  e2scrub_all.timer e2scrub_reap.service fstrim.timer console-getty.service
rm -rf "$work"
