# A user's program fails with the update, so that the agent looks for its libraries.
printf '#!/bin/sh\ncase $1 in %s/*) touch %s/marker ;; esac\nexec /usr/bin/ldd "$@"\n' $work $work >/usr/local/bin/ldd
chmod 755 /usr/local/bin/ldd
for user in $users; do
  as "$user" cp /bin/dash "$work/$user/app"
  service "$user" "User=$user" "ExecStart=$work/$user/app -c '[ ! -e $installed ] && sleep 999'"
done
offer 'attack-*'
update
grep -q 'has failed' $work/output
no_root_marker
