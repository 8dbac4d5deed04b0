# reset.sh UNIT...: makes a host forget its last run, installs the packages in /root/debs, and restarts the units.
systemctl stop afloat-agent
rm -rf /var/lib/afloat /run/noise /run/last-worker /etc/disk-is-gone /etc/app.conf /etc/mailer.conf
mkdir /run/noise
nft flush ruleset
ip route flush 10.244.1.0/24
ip route flush table 100 2>/dev/null || true
ip rule del fwmark 0x200 2>/dev/null || true

systemctl reset-failed
export DEBIAN_FRONTEND=noninteractive
dpkg -i /root/debs/*.deb || dpkg -i /root/debs/*.deb # a package may pre-depend on one that is not configured yet
rm -r /root/debs
apt-get clean
: >/var/log/dpkg.log

systemctl reset-failed
systemctl restart "$@"
[ ! -d /srv/share ] || mountpoint -q /srv/share || mount /srv/share

# The agent ignores a service that has just crashed.
journalctl --quiet --rotate
rm -f /var/log/journal/*/*@* /run/log/journal/*/*@*
