# Gives each service of the front image a port of its own, and something to serve.
systemctl is-system-running --wait || true
echo 'Listen 8080' >/etc/apache2/ports.conf
sed -i 's/^server.port .*/server.port = 8082/; /use-ipv6/d' /etc/lighttpd/lighttpd.conf
head -c 40000 /dev/zero >/var/www/slow
sed -i 's|^}$|  location = /slow { root /var/www; limit_rate 10k; }\n}|' /etc/nginx/sites-available/default
printf 'listen site\n bind :8081\n server nginx 127.0.0.1:8000\n' >>/etc/haproxy/haproxy.cfg
echo 'shutdown_lifetime 1 seconds' >/etc/squid/conf.d/lab.conf
printf '$TTL 60\n@ SOA ns root 1 60 60 60 60\n@ NS ns\nns A 127.0.0.1\nwww A 127.0.0.1\n' >/etc/bind/db.shop
echo 'not a zone' >/etc/bind/db.never
for zone in shop never; do echo "zone \"$zone.test\" { type master; file \"/etc/bind/db.$zone\"; };"; done >>/etc/bind/named.conf.local
# The test cannot know a variable of a plugin that the server's own table installs.
mariadb -e "install soname 'server_audit'"
printf '[mysqld]\nserver_audit_logging=off\naria_pagecache_buffer_size=32M\ninnodb_buffer_pool_size=64M\n' >/etc/mysql/mariadb.conf.d/99-lab.cnf
systemctl kill -s KILL squid
systemctl reset-failed
systemctl restart apache2 lighttpd nginx haproxy squid named mariadb
