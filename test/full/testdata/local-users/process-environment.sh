# Each user's service has variables with which the dynamic linker creates a file: from its process, and from its own file.
for user in $users; do
  dir=$work/$user
  for name in a b; do printf 'listen l\n bind %s\n' "$dir/$name.sock" >"$dir/$name.cfg"; done
  printf 'LD_DEBUG=statistics\nLD_DEBUG_OUTPUT=%s/marker\n' "$dir" | as "$user" tee "$dir/env" >/dev/null
  service "process-$user" "User=$user" "ExecStart=/bin/sh -ac '. $dir/env; exec /usr/sbin/haproxy -n 9 -f $dir/a.cfg'"
  service "file-$user" "User=$user" "EnvironmentFile=$dir/env" "ExecStart=/usr/sbin/haproxy -n 9 -f $dir/b.cfg"
  await test -S "$dir/a.sock" -a -S "$dir/b.sock"
done
offer 'attack-*'
stays
no_root_marker
