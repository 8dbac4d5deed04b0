# postgres points the example hooks to a data directory whose control file links to one of root's.
conf=/etc/postgresql/15/main/postgresql.conf
cp $conf $work
later "cp $work/postgresql.conf $conf"
trap_fifo '>'
as postgres sh -ec "cd $work/postgres; mkdir global; ln -s $work/fifo global/pg_control; ln -s $work/fifo PG_VERSION; ln -s $work/fifo postmaster.pid"
as postgres pg_conftool 15 main set data_directory $work/postgres
printf 'CLUSTER=15/main\nPEER=dbname=postgres\n' >$work/settings
for hook in active drain; do
  SETTINGS=$work/settings timeout 20 sh /usr/share/afloat-agent/examples/$hook.d/10-postgresql 2>&1 | grep PostgreSQL
done
no_root_marker
