# Each user's cron job, an at job and an SSH login log the message of a crash.
offer cron atd ssh
cron_jobs <<END
while sleep 0.5 && [ -e $work ]; do [ ! -e $installed ] || echo 'Segmentation fault'; done | logger
END
later 'pkill -KILL -u plain'
runuser -l plain -c "echo sh $work/job | at now
ssh-keygen -q -N '' -t ed25519 -f $work/plain/key; install -D -m 600 $work/plain/key.pub .ssh/authorized_keys
ssh -f -o StrictHostKeyChecking=no -i $work/plain/key 127.0.0.1 sh $work/job >/dev/null 2>&1"
stays
for unit in cron atd ssh; do journalctl -q -n 1 -g 'Segmentation fault' _SYSTEMD_UNIT=$unit.service; done
