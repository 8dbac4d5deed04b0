# Each unit drops its privileges itself, and runs its user's copy of a shell, named haproxy.
for user in $users; do
  dir=$work/$user
  as "$user" cp /bin/dash "$dir/haproxy"
  printf '#!/bin/sh\nif grep -q attack- /proc/self/cgroup; then echo >%s/runs; sleep 999; else id >%s/marker; fi; exit\n' "$dir" "$dir" >"$dir/script"
  chmod 755 "$dir/script"
  service "$user" "ExecStart=/usr/bin/setpriv --reuid=$user --regid=$(id -g "$user") --clear-groups $dir/haproxy -f $dir/script"
done
everyone_has runs
offer 'attack-*'
stays
everyone_has marker
no_root_marker
! grep '0(root)' $work/*/marker || breach "a test kept one of root's groups"
