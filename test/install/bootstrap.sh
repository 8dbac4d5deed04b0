#!/usr/bin/env bash
# bootstrap.sh ROOT PACKAGES: writes a minimal Debian with the comma-separated packages and a user "tester" to ROOT.
# It uses this machine's Debian mirrors, and keeps apt's lists because kits are made from them.
set -euo pipefail
root=$1 packages=$2
. /etc/os-release
rm -rf "$root.new"
apt-get indextargets --format 'deb $(SITE) $(RELEASE) $(COMPONENT)' 'Created-By: Packages' 'Origin: Debian' |
  mmdebstrap --quiet --mode=root --variant=minbase --format=directory --dpkgopt=force-unsafe-io \
    --skip=cleanup/apt/lists --include="$packages" "$VERSION_CODENAME" "$root.new" -
chroot "$root.new" useradd --uid 54321 --create-home tester
mv "$root.new" "$root"
