# idle-root.sh IMAGE DIR: copies an image to DIR/root, and disables all that its packages have enabled, except what the lab waits for.
set -euo pipefail
mkdir -p "$2"
chmod 700 "$2" # the image has setuid programs that lack security updates
cp --archive --reflink=auto "$1" "$2/root"
cd "$2/root/etc"
find systemd/system -path '*.target.wants/*' -type l ! -name 'lab-guest.service' ! -name nginx.service ! -name 'systemd-*' ! -name '*.target' -delete
for link in rc[2-5].d/S*; do
  case $link in
    *dbus | *nginx | *\*) ;;
    *) mv "$link" "${link/\/S//K}" ;;
  esac
done
