# Each user poses as an old worker of HAProxy, for which the drain would wait. Then haproxy redirects the socket.
socket=$work/haproxy/admin.sock
printf 'global\n maxconn 9\n stats socket %s level admin\nlisten shop\n bind 127.0.0.1:9003\n server h1 127.0.0.1:8000\n server h2 127.0.0.1:8000\n' $socket >$work/lb.cfg
service lb "ExecStart=/usr/sbin/haproxy -f $work/lb.cfg -sf 4000000"
await test -S $socket
offer
echo "rotation: {haproxy: [{socket: $socket, servers: [shop/h1]}]}" >>/etc/afloat/agent.yaml
cron_jobs <<<"cp /bin/dash haproxy; exec ./haproxy -c 'echo >poses; sleep 999; exit' -f $work/lb.cfg"
everyone_has poses
limit=40 stays

cat >$work/private <<END
use IO::Socket::UNIX; umask 077;
\$server = IO::Socket::UNIX->new(Local => "$work/private.sock", Listen => 9) or die;
system "touch $work/marker" while \$server->accept;
END
service private "ExecStart=/usr/bin/perl $work/private"
await test -S $work/private.sock
as haproxy ln -sf $work/private.sock $socket
timeout -s KILL 15 afloat-agent undo notes 2>&1 | tee $work/output
no_root_marker
grep -q 'refusing the link' $work/output
