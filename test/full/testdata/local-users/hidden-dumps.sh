# A user's program named nginx faults before the update, so that nginx seems to have crashed all along.
offer nginx
cron_jobs <<<'exec sleep 999'
for pid in $(cat $work/*/pid); do kill -SEGV "$pid"; log-fault nginx "$pid"; done
systemctl restart nginx
while_installed <<<'dump-core $(pgrep -n -u www-data -x nginx)'
is_undone --verify-within 80s --settle-for 8s
