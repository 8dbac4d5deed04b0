#!/usr/bin/env bash
# Writes the fixtures NAME-COMMIT of a release, and drops those that equal an earlier one. See README.md.
# It skips the fixtures that exist, so a second run continues after a failure.
# usage: release.sh COMMIT
set -euo pipefail
commit=$1
cd "$(dirname "$0")"

# Each entry is GENERATOR:NAME. The generators must compile against the release.
formats=(
  # The agent
  agent_history:agent-history-1 agent_lone:lone-patches-1 agent_machine:machine-1 alone_runs:alone-1
  boot_container:container-boot-1 client_contact:contact-1 disk_fields:journal-fields-4 drain:rotation exchange:exchange
  executor_comparison:comparison-1 executor_reboot:reboot-attempt executor_troubles:troubles-1 guard:trial-1
  hints_ledger:hints-1 journal_search:journal-4 takeover_files:takeover-1 update_transaction:transaction-1 update_unmerged:unmerged-1
  # The server and the protocol
  files:files hosthistory_files:changes-1 notify_heard:notifier-1 protocol_checks:protocol-6 registry:registry-1
  replace:replace reports_fields:exposure-fields-2 shard_packages:shard-packages-1 signed_records:signed-records-1
  # The builder
  kit_packaging:kit-packaging-1 publish:publish-2
)
# The tests need these of every release.
always=(interface:interface release:release release_exposure:exposure release_packages:packages)

trap 'rm -rf unfinished' EXIT
generate() {
  [ ! -d "${1#*:}-$commit" ] || return 0
  ./generate.sh "${1%:*}" "$commit" unfinished
  mv unfinished "${1#*:}-$commit"
}

for pair in "${always[@]}"; do
  generate "$pair"
done
for pair in "${formats[@]}"; do
  generate "$pair"
  name=${pair#*:}
  for earlier in "$name" "$name"-*; do
    if [ "$earlier" != "$name-$commit" ] && diff -r "$earlier" "$name-$commit" >/dev/null; then
      rm -r "${name:?}-$commit"
      break
    fi
  done
done
