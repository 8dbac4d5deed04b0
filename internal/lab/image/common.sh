# Bash functions for the scripts that build the images of full guests.

# security_suite ROOT writes /srv/security, a suite that offers no update. Without one, a host's needs are unknown.
security_suite() (
  mkdir -p "$1/srv/security"
  cd "$1/srv/security"
  printf 'Package: unused\nVersion: 1\nArchitecture: all\nFilename: ./unused.deb\nSize: 1\n' >Packages
  printf 'Suite: lab-security\nDate: %s\nSHA256:\n %s %s Packages\n' "$(date -Ru)" "$(sha256sum <Packages | cut -c-64)" "$(wc -c <Packages)" >Release
)

# trim ROOT removes work from each boot and each daemon-reload of the Debian in ROOT, because emulation
# makes it many times slower. It changes only /etc, runs no program of ROOT, and leaves afloat's units alone.
trim() {
  local etc=$1/etc lib=$1/usr/lib name file
  local units=$etc/systemd/system
  mkdir -p "$units/systemd-udev-trigger.service.d" "$etc"/systemd/{system-generators,system.conf.d}

  # Periodic jobs, consoles, and features that a guest does not use.
  for name in {apt-daily,apt-daily-upgrade,dpkg-db-backup,e2scrub_all,fstrim,systemd-tmpfiles-clean}.timer \
    {getty,cryptsetup,integritysetup,veritysetup}.target systemd-ask-password-{console,wall}.path systemd-initctl.socket \
    {dev-hugepages,dev-mqueue,sys-fs-fuse-connections}.mount proc-sys-fs-binfmt_misc.automount \
    {e2scrub_reap,kexec,kexec-load,ldconfig,modprobe@{drm,fuse,loop}}.service \
    systemd-{binfmt,firstboot,hwdb-update,journal-catalog-update,network-generator,networkd-wait-online,pcrphase,pcrphase-sysinit,random-seed,repart,sysusers}.service; do
    ln -sf /dev/null "$units/$name"
  done
  ln -sf /lib/systemd/system/multi-user.target "$units/default.target"
  for file in "$lib"/systemd/system-generators/systemd-*; do
    case $file in
      *-fstab-generator | *-sysv-generator) ;;
      *) ln -sf /dev/null "$etc/systemd/system-generators/${file##*/}" ;;
    esac
  done

  # Building the sandbox of each of these takes seconds.
  for name in systemd-{journald,logind,networkd,udevd}.service; do
    grep -Ev '^(SystemCall|Restrict|Protect|Private|ReadWritePaths|MemoryDeny|LockPersonality|IPAddressDeny|DeviceAllow|WatchdogSec)' \
      "$lib/systemd/system/$name" >"$units/$name"
  done

  # Of hundreds of devices, only disks and network cards need udev.
  printf '[Service]\nExecStart=\nExecStart=udevadm trigger --action=add -s block -s net -s virtio\n' >"$units/systemd-udev-trigger.service.d/lab.conf"

  # Go's runtime polls in sleeps that are shorter than an emulated wake-up.
  printf '[Manager]\nTimerSlackNSec=4ms\n' >"$etc/systemd/system.conf.d/lab.conf"

  # Each of these probes the disks again in update-grub, and adds no entry.
  for file in "$etc"/grub.d/{05_debian_theme,20_linux_xen,30_os-prober}; do
    [ ! -e "$file" ] || chmod -x "$file"
  done
}
