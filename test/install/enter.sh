#!/usr/bin/env bash
# enter.sh BASE LAYER [SOURCE:TARGET:ro|rw]... -- COMMAND...: runs a command in the system BASE. What it changes goes
# to the folder LAYER, and of this machine it sees only the given folders. Run it in new mount and PID namespaces:
# the mounts and every process then end with the command.
set -euo pipefail
base=$1 layer=$2 root=$2/root
shift 2
mkdir -p "$root" "$layer/upper" "$layer/work"
mount -t overlay overlay -o "lowerdir=$base,upperdir=$layer/upper,workdir=$layer/work" "$root"
mount -t proc proc "$root/proc"
mount -t tmpfs -o mode=755 dev "$root/dev"
for device in null zero full random urandom tty; do
  cp -a "/dev/$device" "$root/dev/"
done
ln -s /proc/self/fd "$root/dev/fd"
mkdir -m 1777 "$root/dev/shm"
while [ "$1" != -- ]; do
  IFS=: read -r source target mode <<<"$1"
  mkdir -p "$root$target"
  mount --bind -o "$mode" "$source" "$root$target"
  shift
done
shift
chroot "$root" "$@"
exit # not exec: as PID 1, this shell collects the lab's detached processes
