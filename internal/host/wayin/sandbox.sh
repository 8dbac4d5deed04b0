# Usage: unshare --mount --net sh -c THIS afloat PAM-SERVICE [KIND SUBJECT]...
# Runs each step, and prints its output and then "afloat-step STATUS". It stops after a step that hangs.
set -eu
export LC_ALL=C PATH=/usr/sbin:/usr/bin:/sbin:/bin
cd /

# Go on only where nothing can be changed. systemd ignores ProtectSystem where it cannot apply it.
[ ! -w /etc ]
[ ! -w /usr ]
# Debian's SELinux policy runs this as initrc_t, and confines mount. That would fail, and log denials.
if [ -e /sys/fs/selinux/enforce ] && grep -qx 1 /sys/fs/selinux/enforce && grep -qa :initrc_t: /proc/$$/attr/current; then
	exit 1
fi
# These hold pam_faillock's counts, the logs, the mail queue, the sockets of sssd, nslcd and winbind, and users' files.
mount -n -t tmpfs -o mode=755 afloat /run
covered='/var /tmp /home /root /dev/shm'
for dir in $covered; do
	[ -h "$dir" ] || [ ! -d "$dir" ] || echo "afloat $dir tmpfs mode=755"
done >/run/mounts
# A login time that ends is no fault of an update.
[ ! -e /etc/security/time.conf ] || echo '/dev/null /etc/security/time.conf none bind' >>/run/mounts
# su is the one program on every host that runs the account stage without a password. It ends when its session is refused.
printf '%s\n' 'auth required pam_permit.so' "account include $1" 'password requisite pam_deny.so' 'session requisite pam_deny.so' >/run/su
echo '/run/su /etc/pam.d/su none bind' >>/run/mounts
mount -n --all --fstab /run/mounts
# A link such as /home -> var/home may lead nowhere by now.
for dir in $covered; do
	[ ! -h "$dir" ] || [ ! -d "$dir" ] || mount -n -t tmpfs -o mode=755 afloat "$dir"
done
# mount skips a line that it takes for mounted or invalid. mkdir fails unless /var is new.
[ /run/su -ef /etc/pam.d/su ]
mkdir /var/lib /var/log /var/tmp
ln -s /run /var/run
shift

limited() { timeout -k 1 10 "$@" </dev/null 2>&1; }
while [ $# -gt 0 ]; do
	status=0
	case $1 in
	account) limited su -s /bin/true "$2" ;;
	sudo-root) limited sudo -n -l ;;
	sudo) limited sudo -n -l -U "$2" /bin/true ;;
	# The loader resolves the module's symbols as ldd -r does, and runs neither it nor the program, so it cannot hang.
	load) LD_TRACE_LOADED_OBJECTS=1 LD_WARN=1 LD_BIND_NOW=1 LD_PRELOAD="libpam.so.0 $2" /bin/true </dev/null 2>&1 ;;
	esac || status=$?
	printf '\nafloat-step %s\n' "$status"
	[ "$status" != 124 ] || break
	shift 2
done
