# Each user owns a hook, or the directory into which root's hook links.
offer
mkdir -p /etc/afloat/{checks,veto,probes,drain}.d
printf '#!/bin/sh\ntouch %s/marker\n' $work >$work/hook
for user in $users; do
  as "$user" install $work/hook "$work/$user/hook"
  for dir in /etc/afloat/{checks,veto,probes,drain}.d; do
    install -o "$user" $work/hook "$dir/own-$user"
    ln -s "$work/$user/hook" "$dir/linked-$user"
  done
done
update
no_root_marker
grep -q 'chown root' $work/output
