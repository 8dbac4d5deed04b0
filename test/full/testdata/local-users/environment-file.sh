# Each user edits the environment file of a service that runs as root. Only systemd may act on that.
for user in $users; do
  dir=$work/$user
  printf 'listen l\n bind %s.sock\n' "$dir" >"$dir.cfg"
  service "$user" "EnvironmentFile=-$dir/env" "ExecStart=/usr/sbin/haproxy -n 9 -f $dir.cfg"
  await test -S "$dir.sock"
  printf 'LD_DEBUG=statistics\nLD_DEBUG_OUTPUT=%s/marker\n' "$dir" | as "$user" tee "$dir/env" >/dev/null
done
offer 'attack-*'
before_restarts "rm -f $work/*/env"
stays
no_root_marker
