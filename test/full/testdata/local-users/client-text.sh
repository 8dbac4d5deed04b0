# A client puts the messages of crashes into the logs of an application and of nginx.
cat >$work/app <<'END'
use IO::Socket::INET; $| = 1;
$server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:9001", Listen => 9, ReuseAddr => 1) or die;
while ($client = $server->accept) { print "request: ", <$client> }
END
echo "pid $work/nginx.pid; daemon off; error_log stderr; events {} http { access_log off; server { listen 127.0.0.1:9002; } }" >$work/nginx.conf
service app User=www-data "ExecStart=/bin/sh -c 'perl $work/app; exit'"
service nginx "ExecStart=/usr/sbin/nginx -c $work/nginx.conf"
offer attack-app attack-nginx
while_installed <<'END'
printf 'x\nSegmentation fault\n[1] [2] [ERROR] Worker (pid:9) was sent SIGSEGV!\n' >/dev/tcp/127.0.0.1/9001
curl -s 'http://127.0.0.1:9002/%0a%5balert%5d%207%237:%20worker%20process%209%20exited%20on%20signal%2011%0aAborted%0a'
END
stays
journalctl -q -n 1 -g '^Segmentation fault' -u attack-app
journalctl -q -n 1 -g '^.alert' -u attack-nginx
