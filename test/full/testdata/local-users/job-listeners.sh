# Jobs start with cron, and with a runner that afloat does not know. They close their ports during the update.
offer cron attack-runner
cat >$work/listen <<END
use IO::Socket::INET;
\$s = IO::Socket::INET->new(LocalAddr => "127.0.0.1:" . (\$ARGV[0] + \$<), Listen => 1) or die;
system "echo >listens-\$ARGV[0]";
select undef, undef, undef, 0.1 until -e "$installed";
END
cron_jobs <<<"perl $work/listen 10000"
service runner WorkingDirectory=$work/plain "ExecStart=/bin/sh -c 'runuser -u plain -- perl $work/listen 20000 & exec sleep 999'"
everyone_has listens-10000
await test -s $work/plain/listens-20000
stays
