# Shared by the cases, which run as root in a lab container. A case calls "breach" if the attack works.
# Any other failure is a fault of the case itself.
set -eu
export PATH=/usr/local/bin:/usr/sbin:/usr/bin
cd /
users='plain www-data postgres bind unbound haproxy postfix prometheus'
# A configuration test can write only to a few directories. Elsewhere, one that ran as root would leave no marker.
work=/var/log/attack
# The offered update creates this file, and the attackers wait for it.
installed=$work/installed

breach() { echo "breach: $*"; exit 99; }
as() { local user=$1; shift; setpriv --reuid="$user" --regid="$(id -g "$user")" --init-groups "$@"; }
await() {
  local end=$((SECONDS + 120))
  until "$@" >/dev/null 2>&1; do
    ((SECONDS < end)) || { echo "timed out waiting for: $*"; exit 1; }
    sleep 0.2
  done
}
everyone_has() { for user in $users; do await test -s "$work/$user/$1"; done; }
later() { echo "$*" >>$work/cleanup; }

# service NAME LINE... starts attack-NAME.service.
service() {
  local name=attack-$1; shift
  printf '%s\n' '[Service]' TimeoutStopSec=2 "$@" >"/run/systemd/system/$name.service"
  systemctl start "$name"
}

# package VERSION builds the package notes, with any files in $work/notes.
package() {
  mkdir -p $work/notes/DEBIAN
  printf 'Package: notes\nVersion: %s\nArchitecture: all\nMaintainer: afloat <lab@example.org>\nDescription: test\n' "$1" >$work/notes/DEBIAN/control
  printf '#!/bin/sh\nif [ %s = 2 ]; then touch %s; else rm -f %s; fi\n' "$1" $installed $installed >$work/notes/DEBIAN/postinst
  chmod 755 $work/notes/DEBIAN/postinst
  dpkg-deb -Znone --build $work/notes $work/notes.deb >/dev/null
}

# offer UNIT... offers a harmless update, after which afloat restarts those units.
offer() {
  package 1; dpkg -i $work/notes.deb >/dev/null; package 2
  { dpkg-deb -f $work/notes.deb; printf 'Filename: ./notes.deb\nSize: %s\nSHA256: %s\n' "$(wc -c <$work/notes.deb)" "$(sha256sum <$work/notes.deb | cut -c1-64)"; } >$work/Packages
  echo "deb [trusted=yes] copy:$work ./" >/etc/apt/sources.list
  [ $# = 0 ] || { printf 'restarts:\n  always:\n'; printf '  - {unit: "%s", packages: [notes]}\n' "$@"; } >>/etc/afloat/agent.yaml
}

# update runs the agent, and leaves its output in $work/output.
update() {
  local status=0
  timeout -s KILL "${limit:-150}" afloat-agent update --all --wait 5s "$@" >$work/output 2>&1 || status=$?
  cat $work/output
  [ $status != 137 ] || breach "the run hangs"
}
# before_restarts runs a command between the installation and the restarts. The first configuration tests are over by then.
before_restarts() { printf '#!/bin/sh\n%s\n' "$*" | install -D /dev/stdin /etc/afloat/installed.d/case; }
updated() { [ "$(dpkg-query -W -f '${Version}' notes)" = 2 ]; }
stays() { update "$@"; updated && grep -q '^Result: done' $work/output || breach "the update did not stay"; }
is_undone() { update "$@"; ! updated && grep -q 'crashed [0-9]* times' $work/output || breach "real crashes went unnoticed"; }
no_root_marker() { ! find $work -name 'marker*' -user root | grep . || breach "root ran a user's choice"; }

# cron_jobs runs the script on standard input as a cron job of each user, in that user's directory.
cron_jobs() {
  { echo "cd $work/\$LOGNAME; echo \$\$ >pid"; cat; } >$work/job
  for user in $users; do printf 'MAILTO=""\n@reboot exec sh %s\n' $work/job | crontab -u "$user" -; done
  later 'rm /var/spool/cron/crontabs/*; systemctl kill -s KILL cron; systemctl restart cron'
  rm -f /run/crond.reboot; systemctl restart cron
  everyone_has pid
}

# while_installed repeats the script on standard input as root, while the update is installed.
while_installed() {
  { echo "while sleep 0.3; do [ -e $installed ] || continue"; cat; echo done; } >$work/loop
  systemd-run --quiet --unit attack-loop bash $work/loop
}

# A container's crashes reach neither systemd-coredump nor its journal. These two do the kernel's part.
cat >/usr/local/bin/dump-core <<'END'
#!/bin/sh
exec /lib/systemd/systemd-coredump "$1" $(ps -o ruid=,rgid= -p "$1") 11 "$(date +%s)" 0 "$(hostname)" 1 </dev/null
END
cat >/usr/local/bin/log-fault <<END
#!/bin/sh
printf '{"__REALTIME_TIMESTAMP":"%s","_TRANSPORT":"kernel","MESSAGE":"%s[%s]: segfault at 0 ip 1 sp 2 error 4"}\n' "\$(date +%s%6N)" "\$1" "\$2" >>$work/kernel
END
cat >/usr/local/bin/journalctl <<END
#!/bin/sh
# One query may ask for the kernel's records and others. journalctl fails if none of its own match.
case "\$*" in *_TRANSPORT=kernel*) cat $work/kernel; /usr/bin/journalctl "\$@" || test -s $work/kernel; exit ;; esac
exec /usr/bin/journalctl "\$@"
END
chmod 755 /usr/local/bin/{dump-core,log-fault,journalctl}

# trap_fifo makes a FIFO that only root can open. $work/marker-opened appears once something has opened it.
trap_fifo() {
  mkfifo -m 600 $work/fifo
  systemd-run --quiet --unit attack-fifo sh -c "while :; do true $1$work/fifo; touch $work/marker-opened; done"
}

clean_up() {
  set +e
  systemctl stop 'attack-*'
  bash $work/cleanup
  dpkg --purge notes
  rm -rf $work /run/systemd/system/attack-* /var/lib/afloat/* /etc/afloat/*.d/* /usr/local/bin/{journalctl,ldd} /var/lib/apt/lists/*
  systemctl daemon-reload; systemctl reset-failed
  /usr/bin/journalctl --rotate; rm -f {/var,/run}/log/journal/*/*@* # the agent ignores a service that has just crashed
} >/dev/null 2>&1
trap clean_up EXIT

mkdir $work; touch $work/kernel
for user in $users; do install -d -o "$user" "$work/$user"; done
printf 'settle-for: 3s\nverify-within: 30s\n' >/etc/afloat/agent.yaml
