# Each user's cron job runs a program that it replaces during the update, so that cron seems to need a restart.
offer
cron_jobs <<END
cp /bin/sleep app; ./app 999 &
until [ -e $installed ]; do sleep 0.05; done; rm app; cp /bin/sleep app; echo >replaced; wait
END
before_restarts sleep 2
before=$(systemctl show -p InvocationID cron)
stays
everyone_has replaced
[ "$(systemctl show -p InvocationID cron)" = "$before" ] || breach "a job had cron restarted"
