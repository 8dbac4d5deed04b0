#!/usr/bin/env bash
# Writes DIR/disk.img, a small arm64 Debian with systemd, nginx, GRUB and two kernels, and DIR/grubaa64.efi.
# The first kernel is the default. UUID is that of the root file system. Needs root.
#
# usage: arm64-image.sh DIR UUID RELEASE RELEASE
#
# No arm64 code runs on this machine, so it needs no binfmt_misc handler: its dpkg unpacks the packages
# without their preinst scripts, and the guest configures them in one boot.
set -euo pipefail
out=$(realpath "$1") uuid=$2 kernels=("$3" "$4")
work=$out/work root=$out/work/root
. "$(dirname "$0")/../../../internal/lab/image/common.sh"
export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin
umask 022
mkdir -p "$work"/{lists/partial,archives/partial,parts,debs,initrd} "$root"/{usr/{bin,sbin,lib},var/lib/dpkg,etc,srv/archive,lab}
ln -s usr/{bin,sbin,lib} "$root"
cd "$work"
put() { mkdir -p "$(dirname "$root$1")" && cat >"$root$1"; }

# publish FILE adds the package in tree to the guest's own archive.
publish() {
  local deb=$root/srv/archive/$1
  dpkg-deb -Znone --build tree "$deb" >/dev/null
  dpkg-deb --field "$deb"
  printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "$1" "$(stat -c %s "$deb")" "$(sha256sum <"$deb" | cut -c-64)"
} >>"$root/srv/archive/Packages"

apt-get indextargets --format 'deb $(SITE) $(RELEASE) $(COMPONENT)' 'Created-By: Packages' 'Origin: Debian' >sources.list
touch status
cat >apt.conf <<END
#clear APT::Architectures;
APT::Architecture "arm64"; APT::Architectures { "arm64"; };
APT::Install-Recommends "false"; APT::Sandbox::User "root"; quiet "2";
Dir::Cache "$work"; Dir::State::lists "$work/lists"; Dir::State::status "$work/status"; Dir::State::extended_states "$work/states";
Dir::Etc::sourcelist "$work/sources.list"; Dir::Etc::sourceparts "$work/parts";
END
apt-get -c apt.conf update
apt-get -c apt.conf --yes --download-only install '?essential' apt mawk usr-is-merged systemd-sysv dbus udev kmod nginx grub2-common grub-efi-arm64-bin busybox-static
(cd archives && apt-get -c ../apt.conf download "${kernels[@]/#/linux-image-}")

for deb in archives/*.deb; do
  rm -rf tree && dpkg-deb --raw-extract "$deb" tree
  rm -rf tree/DEBIAN/preinst tree/lib/udev/hwdb.d/* tree/usr/share/locale/*
  case ${deb#*/} in
    linux-image-*) rm tree/DEBIAN/{postinst,prerm,postrm} && sed -i '/^Depends:/d' tree/DEBIAN/control ;; # no initramfs-tools
  esac
  sed -i -E '\# (lib/udev/hwdb.d|usr/share/locale)/#d' tree/DEBIAN/md5sums
  [ ! -d tree/etc ] || cp -a tree/etc "$root" # maintainer scripts need each other's conffiles
  dpkg-deb -Znone --build tree debs >/dev/null
  case ${deb#*/} in
    nginx_*) sed -i '/^Version:/s/$/+lab1/' tree/DEBIAN/control && publish nginx.deb ;; # an update of an arm64 package
    "linux-image-${kernels[1]}"_*) publish linux-image.deb ;; # so that apt knows its version
  esac
done
dpkg --root="$root" --log=/dev/null --force-architecture,depends,unsafe-io --no-triggers --unpack debs/*.deb >dpkg.log 2>&1 || { tail dpkg.log; exit 1; }
for file in passwd group; do cp "$root/usr/share/base-passwd/$file.master" "$root/etc/$file"; done # base-passwd's preinst

for kernel in "${kernels[@]}"; do
  depmod -b "$root" "$kernel"
  rm -rf initrd/* && mkdir initrd/{dev,root}
  cp "$root/bin/busybox" initrd/
  modprobe -d "$root" -S "$kernel" -C /dev/null --show-depends -a virtio_pci virtio_blk | awk '$1 == "insmod" && !seen[$2]++ {print $2}' >modules
  xargs -a modules cp -t initrd
  {
    echo '#!/busybox sh'
    sed 's#.*/#/busybox insmod /#' modules
    echo '/busybox mount -t devtmpfs dev /dev && /busybox mount -t ext4 /dev/vda /root && /busybox mount --move /dev /root/dev'
    echo 'exec /busybox switch_root /root ${lab_init:-/sbin/init}'
  } >initrd/init
  chmod 755 initrd/init
  (cd initrd && find . | cpio --quiet -o -H newc) >"$root/boot/initrd.img-$kernel"
done

security_suite "$root"
printf 'deb [trusted=yes] copy:/srv/%s ./\n' archive security | put /etc/apt/sources.list
echo force-unsafe-io | put /etc/dpkg/dpkg.cfg.d/lab
echo h1 | put /etc/hostname
echo '127.0.0.1 localhost h1' | put /etc/hosts
printf '/dev/vda / ext4 defaults 0 0\n/dev/vdb /lab ext4 ro,nofail,x-systemd.device-timeout=15min 0 0\n' | put /etc/fstab
printf '[Match]\nName=eth0\n[Network]\nAddress=10.0.2.15/24\nGateway=10.0.2.2\nIPv6AcceptRA=no\nLinkLocalAddressing=no\n' | put /etc/systemd/network/eth0.network
printf '[Match]\nName=eth1\n[Network]\nAddress=10.0.3.15/24\nIPv6AcceptRA=no\nLinkLocalAddressing=no\n' | put /etc/systemd/network/eth1.network
echo "server { listen 8000; access_log off; return 200 'ok\n'; }" | put /etc/nginx/conf.d/lab.conf
put /etc/systemd/system/lab-guest.service <<'END'
[Unit]
DefaultDependencies=no
Wants=lab.mount
After=lab.mount

[Service]
ExecStart=/bin/sh -c 'cp -u /lab/lab-guest /usr/local/bin/ && exec /usr/local/bin/lab-guest control'
Restart=always

[Install]
WantedBy=multi-user.target
END
# Without kpti=0, the kernel switches page tables for each system call, and QEMU then drops its address translations.
put /etc/default/grub <<'END'
GRUB_DEFAULT=saved
GRUB_TIMEOUT=0
GRUB_DISTRIBUTOR=Debian
GRUB_CMDLINE_LINUX='console=ttyAMA0 quiet net.ifnames=0 panic=5 systemd.default_timeout_start_sec=900 norandmaps init_on_alloc=0 cryptomgr.notests kpti=0'
GRUB_TERMINAL=console
GRUB_DISABLE_RECOVERY=true
END
mkdir -p "$root"/{dev,proc,sys,boot/grub/arm64-efi}
cp "$root"/usr/lib/grub/arm64-efi/*.{mod,lst} "$root/boot/grub/arm64-efi"
cp "$root/usr/lib/grub/arm64-efi/monolithic/grubaa64.efi" "$out"

# If this script fails, the kernel panics and QEMU exits.
put /configure <<END
#!/bin/bash -e
$(declare -f trim)
export PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive
mount -t proc proc /proc
mount -t sysfs sys /sys
date --set=@$(date +%s) # this boot may have no clock driver, and apt rejects a Release file from the future
printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
dpkg --force-depends --configure base-passwd base-files mawk debianutils dpkg
dpkg --configure --pending
systemctl enable systemd-networkd lab-guest
trim ''
grub-set-default 'gnulinux-advanced-$uuid>gnulinux-${kernels[0]}-advanced-$uuid'
update-grub
apt-get update
rm /usr/sbin/policy-rc.d /configure
sync
echo 'the image is configured'
echo u >/proc/sysrq-trigger
sleep 1
busybox poweroff -f
END
chmod 755 "$root/configure"
mke2fs -q -F -t ext4 -O ^metadata_csum_seed,^orphan_file -U "$uuid" -d "$root" "$out/disk.img" 2G
timeout 40m qemu-system-aarch64 -M virt -cpu cortex-a57 -m 1024 -nodefaults -display none -no-reboot -serial file:console.log \
  -kernel "$root/boot/vmlinuz-${kernels[0]}" -initrd "$root/boot/initrd.img-${kernels[0]}" -append 'console=ttyAMA0 quiet panic=-1 norandmaps kpti=0 lab_init=/configure' \
  -drive if=none,id=d0,format=raw,cache=unsafe,file="$out/disk.img" -device virtio-blk-pci,drive=d0
grep -q 'the image is configured' console.log || { tail -n 60 console.log; exit 1; }
rm -rf "$work"
