# Each user's service tries to leave its sandbox through a program named haproxy.
for user in $users; do
  dir=$work/$user
  as "$user" cp /bin/dash "$dir/haproxy"
  printf '#!/bin/sh\nid >%s/escaped || sleep 999; exit\n' "$dir" >"$dir/script"
  chmod 755 "$dir/script"
  service "$user" "User=$user" ProtectSystem=strict "ExecStart=/usr/bin/env $dir/haproxy -f $dir/script"
  await pgrep -u "$user" -x sleep
done
offer 'attack-*'
stays
! ls $work/*/escaped || breach "a service ran outside its sandbox"
