# postgres makes its configuration test wait on a FIFO, until the update is installed.
file=/etc/postgresql/15/main/conf.d/stall.conf
offer postgresql@15-main
later "rm -f $file"
as postgres mkfifo $file
before_restarts "rm -f $file"
stays
