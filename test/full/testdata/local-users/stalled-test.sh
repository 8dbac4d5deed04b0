# postgres makes its configuration test wait on a FIFO, until the update is installed. Another user's test ignores signals.
file=/etc/postgresql/15/main/conf.d/stall.conf
offer postgresql@15-main attack-stalls
as plain cp /bin/dash $work/plain/haproxy
install /dev/stdin $work/stall <<END
#!/bin/sh
grep -q attack- /proc/self/cgroup || [ ! -e $installed ] || exit 0
trap '' TERM; setsid sleep 200 & sleep 999; exit
END
service stalls User=plain "ExecStart=/usr/bin/env $work/plain/haproxy -f $work/stall"
later "systemctl kill -s KILL 'afloat-run-*'"
later "rm -f $file"
as postgres mkfifo $file
before_restarts "rm -f $file"
stays
