# Each user's cron job dumps core, and so do the workers of services that the update leaves alone.
offer cron
cron_jobs <<<'exec sleep 999'
while_installed <<END
for pid in \$(cat $work/*/pid) \$(pgrep -n -x postgres) \$(pgrep -n -x nginx); do dump-core \$pid; done
END
stays --verify-within 80s --settle-for 8s
for unit in cron nginx postgresql@15-main; do [ "$(journalctl -q -o json COREDUMP_UNIT=$unit.service | wc -l)" -ge 2 ]; done
