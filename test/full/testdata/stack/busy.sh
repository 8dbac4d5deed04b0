#!/bin/sh
# Keeps a host busy with changes that no update has caused. "busy install" sets it up.
# Each kind of change is a function that runs in a loop, and adds a line to /run/busy/KIND for each round.
set -eu
between() { shuf -n 1 -i "$1-$2"; }
rest() { sleep "$(between "$1" "$2")"; }
unit() { cat >"/etc/systemd/system/$1"; }

# A container as Docker and a CNI plugin make it. Some live long enough to be in any baseline.
container() {
  n=$1 id=$(head -c 32 /dev/urandom | sha256sum | cut -c 1-64)
  short=$(echo "$id" | cut -c 1-7) root=/var/lib/docker/overlay2/$id/merged
  mkdir -p "$root"
  mount --bind /usr/share "$root"
  ip netns add "cni-$short"
  ip -batch - <<END
link add br-$short up type bridge
address add 172.18.$n.1/24 dev br-$short
link add veth$short up master br-$short type veth peer name eth0 netns cni-$short
netns exec cni-$short ip link set eth0 up
route add 10.244.0.$n/32 dev veth$short
END
  nft "add chain ip nat CNI-$short; add rule ip nat CNI-$short ip saddr 172.18.$n.0/24 masquerade"
  life=$(between 3 60)
  timeout "$life" busybox httpd -f -p "$((8080 + n))" -h "$root" & # the published port
  systemd-run --quiet --scope --unit="docker-$id" nsenter --net="/run/netns/cni-$short" timeout "$life" busybox httpd -f -p 80 -h "$root" || [ $? = 124 ]
  wait
  nft "flush chain ip nat CNI-$short; delete chain ip nat CNI-$short"
  ip link delete "veth$short"
  ip link delete "br-$short"
  ip netns delete "cni-$short"
  umount "$root"
  rest 1 5
}

floating() {
  ip address add 192.0.2.100/24 dev lan0
  rest 5 40
  ip address delete 192.0.2.100/24 dev lan0
  rest 2 10
}

listener() {
  timeout "$(between 1 8)" busybox httpd -f -p "$(between 20000 60000)" || [ $? = 124 ] || return 0
  rest 1 4
}

client() {
  curl -fsS http://127.0.0.1:7001/ http://127.0.0.1:7002/
  rest 5 25
}

# A refresh mounts a new revision, and removes the one before the last.
snap() {
  new=$(($(wc -l </run/busy/snap) + 2))
  old=snap-core-$((new - 2)).mount
  mkdir -p "/var/lib/snapd/snaps/core_$new"
  printf '[Mount]\nWhat=/var/lib/snapd/snaps/core_%s\nWhere=/snap/core/%s\nOptions=bind,ro\n' "$new" "$new" | unit "snap-core-$new.mount"
  systemctl start "snap-core-$new.mount"
  if [ -e "/etc/systemd/system/$old" ]; then
    systemctl stop "$old"
    rm "/etc/systemd/system/$old"
  fi
  rest 10 30
}

# udhcpc runs this for each lease. Like many clients' scripts, it removes the address and its routes first.
lease() {
  ip -4 address flush dev wan0
  case $1 in bound | renew)
    ip address add "$ip/24" dev wan0 valid_lft 120 preferred_lft 120
    ip route add default via "$router" dev wan0
    echo >>/run/busy/lease
    ;;
  esac
}

service() { printf '[Service]\nExecStart=%s\n' "$2" | unit "$1.service"; }

install() {
  mkdir -p /run/busy
  (cd /run/busy && touch container floating listener client snap lease timer)
  nft add table ip nat
  ip netns add dhcp
  ip link add lan0 up type veth peer name lan1 netns dhcp
  ip link add wan0 up type veth peer name wan1 netns dhcp
  ip netns exec dhcp sh -ec 'ip link set lan1 up; ip link set wan1 up; ip address add 198.51.100.1/24 dev wan1'
  printf 'interface wan1\nstart 198.51.100.10\nend 198.51.100.20\nlease_file /run/leases\nmin_lease 30\noption lease 30\noption router 198.51.100.1\n' >/etc/udhcpd.conf
  printf '#!/bin/sh\nexec %s lease "$1"\n' "$0" >/etc/udhcpc.sh
  chmod 755 /etc/udhcpc.sh
  service dhcp-server 'nsenter --net=/run/netns/dhcp busybox udhcpd -f /etc/udhcpd.conf'
  service dhcp-client 'busybox udhcpc -f -i wan0 -s /etc/udhcpc.sh'
  service dhcp-renew 'systemctl kill --kill-whom=main --signal=USR1 dhcp-client'
  printf '[Timer]\nOnActiveSec=17\nOnUnitActiveSec=17\nAccuracySec=1\n' | unit dhcp-renew.timer

  # One service for each connection, and one that exits when it is idle.
  printf '[Socket]\nListenStream=7001\nAccept=yes\n' | unit each.socket
  printf '[Service]\nExecStart=busybox httpd -i -h /run/busy/www\nStandardInput=socket\n' | unit each@.service
  mkdir /run/busy/www
  echo ok >/run/busy/www/index.html
  printf '[Socket]\nListenStream=7002\n' | unit lazy.socket
  cat >/usr/local/bin/lazy.pl <<'END'
open my $socket, "+<&=3" or die;
$SIG{ALRM} = sub { exit };
while (accept my $client, $socket) {
  alarm 12;
  while (<$client>) { last if /^\r$/ }
  print $client "HTTP/1.0 200 OK\r\n\r\n";
}
END
  service lazy 'perl /usr/local/bin/lazy.pl'

  service backup "sh -c 'timeout 15 busybox httpd -f -p 7003; echo >>/run/busy/timer'"
  printf '[Timer]\nOnActiveSec=%s\nOnUnitInactiveSec=7\nAccuracySec=1\n' "$(between 1 20)" | unit backup.timer

  service docker "sh -c '$0 loop container 1 & $0 loop container 2 & wait'"
  service keepalived "$0 loop floating"
  service snapd "$0 loop snap"
  service jobs "sh -c '$0 loop listener & $0 loop client & wait'"
  systemctl start each.socket lazy.socket
  systemctl start dhcp-server dhcp-client dhcp-renew.timer backup.timer docker keepalived snapd jobs
}

loop() {
  while :; do
    "$@"
    echo >>"/run/busy/$1"
  done
}

"$@"
