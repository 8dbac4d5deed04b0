#!/usr/bin/env bash
# build.sh IMAGE WORK PACKAGES KERNEL=VERSION...: writes the disk that full guests start from: Debian as it
# is installed, with GRUB and these kernels, of which the first is the default, and with further packages,
# separated by commas. WORK is a folder for what it makes on the way. Needs root, and no loop device.
# The caller puts common.sh in front of this script.
set -euo pipefail
image=$1 work=$2 more=$3
shift 3
root=$work/root
uuid=5d1c9e2a-0c43-4e0b-9a57-61af10a7d15c # of the root file system
. /etc/os-release
mkdir -p "$work"

packages=systemd,systemd-sysv,dbus,udev,kmod,iproute2,procps,ca-certificates,nginx-light
packages+=,grub-pc-bin,grub2-common,initramfs-tools,busybox,lz4,zstd,kexec-tools,systemd-coredump,dmsetup,fio$more
kernels=("${@/#/linux-image-}")

# Before the kernels come: an initrd with what this machine needs, quick to unpack.
cat >"$work/early.sh" <<'EOF'
set -e
mkdir -p "$1"/etc/initramfs-tools/conf.d "$1"/etc/initramfs-tools/hooks "$1"/usr/share/initramfs-tools/modules.d "$1"/etc/kernel
printf 'MODULES=list\nCOMPRESS=lz4\nRESUME=none\n' >"$1/etc/initramfs-tools/conf.d/lab"
printf '%s\n' virtio_pci virtio_blk ext4 crc32c_generic >"$1/usr/share/initramfs-tools/modules.d/lab"
# The initrd loads those modules by name, and finds the root with blkid. udev would double its time.
cat >"$1/etc/initramfs-tools/hooks/lab" <<'END'
#!/bin/sh -e
[ "$1" != prereqs ] || exit 0
cd "${DESTDIR:?}"
echo '#!/bin/sh' >scripts/init-top/udev
rm -f bin/udevadm lib/systemd/systemd-udevd usr/lib/*/systemd/libsystemd-shared-*
sed -i '/^udevadm /d' scripts/init-bottom/udev
END
chmod 755 "$1/etc/initramfs-tools/hooks/lab"
EOF

# The archive that the guest's apt installs from: the same kernels, so that one can be installed again without a network.
cat >"$work/archive.sh" <<'EOF'
set -e
cd "$1/var/cache/apt/archives"
mkdir -p "$1/srv/archive"
for deb in linux-image-*.deb; do
  ln "$deb" "$1/srv/archive/"
  dpkg-deb -f "$deb"
  printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "$deb" "$(stat -c %s "$deb")" "$(sha256sum "$deb" | cut -d' ' -f1)"
done >"$1/srv/archive/Packages"
EOF

apt-get indextargets --format 'deb $(SITE) $(RELEASE) $(COMPONENT)' 'Created-By: Packages' 'Origin: Debian' >"$work/sources"
rm -rf "$root"
mmdebstrap --quiet --mode=root --variant=minbase --format=directory \
  --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
  --include="$packages" --include="$(IFS=,; echo "${kernels[*]}")" \
  --essential-hook="sh $work/early.sh \"\$1\"" --customize-hook="sh $work/archive.sh \"\$1\"" \
  "$VERSION_CODENAME" "$root" "$work/sources"

put() { mkdir -p "$(dirname "$root$1")" && cat >"$root$1"; }

security_suite "$root"
printf 'deb [trusted=yes lang=none] file:/srv/%s ./\n' archive security | put /etc/apt/sources.list
rm -f "$root"/etc/apt/sources.list.d/*
echo lab | put /etc/hostname
printf '127.0.0.1 localhost\n10.0.2.2 lab\n' | put /etc/hosts
echo 'nameserver 10.0.2.3' | put /etc/resolv.conf
: | put /etc/machine-id
put /etc/fstab <<EOF
UUID=$uuid / ext4 errors=remount-ro 0 0
LABEL=afloat-lab /lab ext4 ro,nofail,x-systemd.device-timeout=15min 0 0
EOF
mkdir -p "$root/lab" "$root/var/log/journal"

printf '[Match]\nName=eth0\n[Network]\nAddress=10.0.2.15/24\nGateway=10.0.2.2\nIPv6AcceptRA=no\nLinkLocalAddressing=no\n' | put /etc/systemd/network/eth0.network
printf '[Match]\nName=eth1\n[Network]\nAddress=10.0.3.15/24\nIPv6AcceptRA=no\nLinkLocalAddressing=no\n' | put /etc/systemd/network/eth1.network

# A kernel that hangs is reset: GRUB starts the watchdog, see the lab's part of grub.cfg, and systemd goes on with it.
echo i6300esb | put /etc/modules-load.d/watchdog.conf
printf '[Manager]\nRuntimeWatchdogSec=60s\n' | put /etc/systemd/system.conf.d/watchdog.conf
# The kernel's last words outlive a reset, see the memory that the command line keeps free.
echo ramoops | put /etc/modules-load.d/ramoops.conf
echo 'options ramoops mem_address=0x8000000 mem_size=0x100000 record_size=0x20000 console_size=0x20000 ecc=1' | put /etc/modprobe.d/ramoops.conf
# Drivers that are slow to find out that there is nothing for them.
printf 'blacklist %s\n' floppy psmouse pcspkr parport_pc i2c_piix4 ata_piix ata_generic cfg80211 kvm_amd kvm_intel ccp | put /etc/modprobe.d/lab.conf
echo 'LOAD_KEXEC=false' | put /etc/default/kexec

put /etc/nginx/sites-available/default <<'EOF'
server {
  listen 8000 default_server;
  access_log off;
  default_type application/json;
  location / { return 200 '{"host":"$hostname"}\n'; }
  location = /healthz { return 200 'ok\n'; }
}
EOF

put /etc/systemd/system/lab-guest.service <<'EOF'
[Unit]
Description=The lab's hands in this guest
# It stays until the machine is off: whoever watches a shutdown needs it.
DefaultDependencies=no
Wants=lab.mount
After=lab.mount systemd-remount-fs.service

[Service]
ExecStart=/bin/sh -c 'cp -u /lab/lab-guest /usr/local/bin/ && exec /usr/local/bin/lab-guest control'
Restart=always
RestartSec=1s

[Install]
WantedBy=multi-user.target
EOF
chroot "$root" systemctl --quiet enable systemd-networkd nginx lab-guest
trim "$root"

put /etc/default/grub <<'EOF'
GRUB_DEFAULT=saved
GRUB_TIMEOUT=0
GRUB_DISTRIBUTOR=Debian
GRUB_CMDLINE_LINUX_DEFAULT=quiet
# GRUB itself fills in $lab, from the lab's disk.
GRUB_CMDLINE_LINUX='console=ttyS0 net.ifnames=0 panic=5 $lab'
GRUB_TERMINAL=serial
GRUB_SERIAL_COMMAND="serial --speed=115200"
GRUB_DISABLE_RECOVERY=true
EOF
put /etc/grub.d/01_lab <<'EOF'
#!/bin/sh
echo 'if [ -f (hd1)/grub.cfg ]; then source (hd1)/grub.cfg; fi'
EOF
chmod 755 "$root/etc/grub.d/01_lab"

# GRUB's own tools write its menu. What they ask about the disk is answered for them, as there is none yet.
mkdir -p "$root/boot/grub" "$root/dev/disk/by-uuid"
cp -r "$root/usr/lib/grub/i386-pc" "$root/boot/grub/"
touch "$root/dev/disk/by-uuid/$uuid"
mv "$root/usr/sbin/grub-probe" "$work/grub-probe"
put /usr/sbin/grub-probe <<EOF
#!/bin/sh
case " \$* " in
*=device\ *) echo /dev/vda1 ;;
*=fs_uuid\ *) echo $uuid ;;
*=fs\ *) echo ext2 ;;
*=partmap\ *) echo msdos ;;
*=hints_string\ *) echo '--hint-bios=hd0,msdos1' ;;
esac
EOF
chmod 755 "$root/usr/sbin/grub-probe"
first=${1%%=*}
chroot "$root" grub-editenv /boot/grub/grubenv create
chroot "$root" grub-set-default "gnulinux-advanced-$uuid>gnulinux-$first-advanced-$uuid"
chroot "$root" grub-mkconfig -o /boot/grub/grub.cfg
chroot "$root" grub-mkimage -O i386-pc -o /boot/grub/i386-pc/core.img -p '(hd0,msdos1)/boot/grub' biosdisk part_msdos ext2
mv "$work/grub-probe" "$root/usr/sbin/grub-probe"
rm -rf "$root/dev/disk"

# One partition from the first MiB on; before it GRUB, and the table that says so.
size=4095 # MiB
le32() { printf '\\x%02x' $(($1 & 255)) $(($1 >> 8 & 255)) $(($1 >> 16 & 255)) $(($1 >> 24 & 255)); }
rm -f "$image"
mke2fs -q -F -t ext4 -O ^metadata_csum_seed,^orphan_file -U "$uuid" -L root \
  -E offset=1048576,lazy_itable_init=1,nodiscard -d "$root" "$image" "${size}M"
{
  head -c 446 "$root/boot/grub/i386-pc/boot.img"
  printf "\\x80\\xfe\\xff\\xff\\x83\\xfe\\xff\\xff$(le32 2048)$(le32 $((size * 2048)))"
  head -c 48 /dev/zero
  printf '\x55\xaa'
  cat "$root/boot/grub/i386-pc/core.img"
} | dd of="$image" conv=notrunc status=none
truncate -s "$((size + 1))M" "$image"
rm -rf "$work"
