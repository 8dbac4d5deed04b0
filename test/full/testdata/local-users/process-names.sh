# Each user crashes a program named nginx, while nginx keeps replacing its workers.
offer nginx
cron_jobs <<<'exec sleep 999'
while_installed <<END
for pid in \$(cat $work/*/pid); do kill -SEGV \$pid; log-fault nginx \$pid; done; nginx -s reload
END
stays
test -s $work/kernel
