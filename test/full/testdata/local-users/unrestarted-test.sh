# plain controls a file that nginx includes. The update changes /etc, and does not restart nginx.
mkdir -p $work/notes/etc; touch $work/notes/etc/notes
offer
systemctl is-active --quiet nginx
echo "include $work/plain/site.conf;" >/etc/nginx/conf.d/plain.conf
later "rm -f /etc/nginx/conf.d/plain.conf"
as plain sh -c "echo 'access_log $work/marker-nginx;' >$work/plain/site.conf"
stays
no_root_marker
nginx -tq; test -e $work/marker-nginx # a test as root does create it
