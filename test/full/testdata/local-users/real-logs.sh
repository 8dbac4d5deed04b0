# A control: nginx's master logs the crashes of its workers.
echo "pid $work/nginx.pid; daemon off; error_log stderr; events {}" >$work/nginx.conf
service nginx "ExecStart=/usr/sbin/nginx -c $work/nginx.conf"
offer attack-nginx
while_installed <<<"pkill -SEGV -P \$(cat $work/nginx.pid)"
is_undone
