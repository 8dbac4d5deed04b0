# repack.sh OUT IMAGE APT_CONFIG PACKAGE SUFFIX CHANGE: downloads the image's packages from the source of PACKAGE to OUT/old,
# and builds them again in OUT/new, with SUFFIX after their versions. The script CHANGE edits the files of PACKAGE.
set -euo pipefail
out=$1 config=$3 package=$4 change=$6
export IMAGE=$2 SUFFIX=$5
query() { dpkg-query --admindir="$IMAGE/var/lib/dpkg" --show --showformat "$@"; }
source=$(query '${source:Package}' "$package")
family=$(query '${source:Package} ${Package} ${Version}\n' | awk -v source="$source" '$1 == source {print $2 "=" $3}')
VERSIONS=$(cut -d= -f2 <<<"$family")
export VERSIONS

work=$out.partial
rm -rf "$work"
mkdir -p "$work"/{old,new,trees/tmp}
trap 'rm -rf "$work"' EXIT
cd "$work/old"
apt-get -c "$config" -qq download $family

for file in *.deb; do
  name=${file%%_*}
  tree=$work/trees/$name
  dpkg-deb --raw-extract "$file" "$tree"
  if [ "$name" = "$package" ] && [ -n "$change" ]; then
    # The rest of this machine is read-only, in case the script has an absolute path by mistake.
    TMPDIR=$work/trees/tmp unshare --mount sh -ec 'mount --bind "$1" "$1"; mount -o remount,bind,ro /; cd "$2"; exec sh -ec "$3"' sh "$work/trees" "$tree" "$change"
    (cd "$tree" && find . -path ./DEBIAN -prune -o -path ./etc -prune -o -type f -printf '%P\0' | xargs -0r md5sum >DEBIAN/md5sums)
  fi
  perl -pi -e 's/^(Version: .*)/$1$ENV{SUFFIX}/; s/^(Source: .*)\)/$1$ENV{SUFFIX})/;
    for my $version (split " ", $ENV{VERSIONS}) { s/\(= \Q$version\E\)/(= $version$ENV{SUFFIX})/g }' "$tree/DEBIAN/control"
  dpkg-deb --build -Znone "$tree" "$work/new/$name.deb" >/dev/null
done
rm -rf "$work/trees"
mv "$work" "$out"
