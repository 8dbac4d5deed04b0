# Boots the container of the host $1 from ./root, in the new cgroup $2, and boots it again when it reboots.
# This shell is process 1 of its own PID and mount namespaces, so its end leaves no process, mount or network behind.
set -eu
host=$1 cgroup=$2
PATH=$PATH:/usr/sbin:/sbin

# systemd-nspawn gets the unified hierarchy, whatever this machine uses.
mount -t tmpfs tmpfs /sys/fs/cgroup
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mkdir -p "/sys/fs/cgroup/$cgroup/network"
echo 0 >"/sys/fs/cgroup/$cgroup/network/cgroup.procs"

# The same two networks as a guest has, but without a default route.
mount -t tmpfs tmpfs /run/lock
: >/run/lock/net
unshare --net=/run/lock/net ip link set lo up
for n in 0 1; do
  subnet=10.0.$((n + 2))
  nsenter --net=/run/lock/net sh -ec "ip tuntap add eth$n mode tap; ip address add $subnet.15/24 dev eth$n; ip link set eth$n up"
  slirp4netns --netns-type=path --cidr="$subnet.0/24" --mtu=65520 --disable-dns --api-socket="eth$n.sock" /run/lock/net "eth$n" >/dev/null &
done

mkdir -p /run/systemd/nspawn
mount -t tmpfs tmpfs /run/systemd/nspawn
for ((boot = 1; ; boot++)); do
  mkdir "/sys/fs/cgroup/$cgroup/$boot"
  read -r uptime _ </proc/uptime
  status=0
  (
    echo 0 >"/sys/fs/cgroup/$cgroup/$boot/cgroup.procs"
    # The time namespace starts the container's uptime at zero.
    exec unshare --time --boottime="-${uptime%.*}" --fork \
      systemd-nspawn --boot --directory=root --machine="$host" --register=no --keep-unit --settings=no --quiet \
      --console=read-only --link-journal=no --resolv-conf=off --timezone=off --network-namespace-path=/run/lock/net --capability=CAP_NET_ADMIN
  ) || status=$?
  [ $status = 133 ] || exit $status # 133 stands for a reboot
done
