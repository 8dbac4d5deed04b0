# Installs the pending updates as a careful administrator would: the packages that stop their service come last, each by itself.
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
apt-get -qq update
apt-get -qq --download-only upgrade
apt-get --simulate upgrade | awk '/^Inst/ {print $2}' | xargs dpkg-query --show --showformat '${source:Package} ${Package}\n' >/run/pending
install() { xargs -r apt-get -qq -o Dpkg::Options::=--force-confold install --only-upgrade >/dev/null; }
stoppers='postgresql-15 mariadb dovecot exim4'
grep -Ev "^($(echo "$stoppers" | tr ' ' '|')) " /run/pending | cut -d ' ' -f 2 | install
for source in $stoppers; do
  grep "^$source " /run/pending | cut -d ' ' -f 2 | install
done
unset NEEDRESTART_SUSPEND
stale=$(needrestart -b -r l | sed -n 's/^NEEDRESTART-SVC: //p' | grep -Ev '^(dbus|systemd-logind|unattended-upgrades|systemd-manager|lab-guest)' || true)
for unit in $stale; do
  case $unit in
  nginx.service) service nginx upgrade ;;
  haproxy.service) systemctl reload haproxy ;;
  *) systemctl restart "$unit" ;;
  esac
done
