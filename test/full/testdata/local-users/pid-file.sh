# postgres replaces its pid file with a FIFO.
file=/var/lib/postgresql/15/main/postmaster.pid
offer postgresql@15-main
later "[ ! -p $file ] || mv $file.real $file; systemctl restart postgresql@15-main"
before_restarts "mv $file.real $file"
systemctl restart postgresql@15-main # the server reads the file once a minute
as postgres sh -c "mv $file $file.real; mkfifo $file"
limit=50 stays
