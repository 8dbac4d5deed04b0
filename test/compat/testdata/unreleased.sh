#!/usr/bin/env bash
# Rewrites the fixtures of the newest log record and snapshot versions, unless a release has them.
# usage: unreleased.sh [COMMIT]
set -euo pipefail
released=9 # the record version of the last release
commit=${1:-HEAD}
cd "$(dirname "$0")"
version=$(git show "$commit:internal/engine/state/record.go" | sed -n 's/^const RecordVersion = //p')
if ! [ "$version" -gt "$released" ]; then
  echo "record version $version is released, so its fixtures must not change" >&2
  exit 1
fi
trap 'rm -rf unfinished' EXIT
for pair in log_updates:log log_overlap:overlap state_fields:fields; do
  fixture=${pair#*:}-$version
  ./generate.sh "${pair%:*}" "$commit" unfinished
  rm -rf "$fixture"
  mv unfinished "$fixture"
done
