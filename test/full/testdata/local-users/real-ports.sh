# A control: an application of an ordinary account does not start with the update. Its supervisor keeps running.
mkdir -p $work/notes/opt; cp /bin/busybox $work/notes/opt
offer
cp /bin/dash $work/supervisord
service app "ExecStart=$work/supervisord -c '[ -e $installed ] || runuser -u plain -- /opt/busybox httpd -f -p 9004; sleep 999; exit'"
await bash -c ': </dev/tcp/127.0.0.1/9004'
update
grep -q 'no longer listens on tcp:9004' $work/output
! updated && bash -c ': </dev/tcp/127.0.0.1/9004' || breach "the application stays down"
