# postgres replaces its pid file with a FIFO.
file=/var/lib/postgresql/15/main/postmaster.pid
offer postgresql@15-main
later "rm $file; pkill -QUIT -x postgres; systemctl kill -s KILL postgresql@15-main; systemctl restart postgresql@15-main"
as postgres sh -c "rm $file; mkfifo $file"
limit=40 tests_configurations
grep 'postgresql@15-main' $work/output
