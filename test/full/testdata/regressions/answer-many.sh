# Gives each program of the shared image a port of its own. Nothing may reach spy.service or start idle.service.
unit() { name=$1; shift; printf '%s\n' "$@" '[Install]' WantedBy=multi-user.target >/etc/systemd/system/$name; }
unit spy.service '[Service]' 'ExecStart=/bin/busybox nc -ll -p 9000 -e touch /run/spied'
unit idle.socket '[Socket]' ListenStream=127.0.0.1:9001
unit idle.service '[Service]' 'ExecStart=/usr/bin/gunicorn --chdir /srv app'
echo '127.0.0.9 far.example' >>/etc/hosts
cat >/etc/nginx/conf.d/others.conf <<'END'
server { listen 443 ssl; server_name far.test; ssl_certificate /etc/lab.crt; ssl_certificate_key /etc/lab.key; location / { proxy_pass http://far.example:9000; } }
server { listen 8011; server_name idle.test; location / { proxy_pass http://127.0.0.1:9001; } }
server { listen 8011; server_name chain.test; location / { proxy_pass http://127.0.0.1:8084; } }
END
printf 'Listen 8080\nListen 8443\n' >/etc/apache2/ports.conf
sed -i 's/:443>/:8443>/' /etc/apache2/sites-available/default-ssl.conf
printf '<VirtualHost *:8080>\n<Location />\nRequire all denied\n</Location>\n</VirtualHost>\n' >/etc/apache2/sites-enabled/denied.conf
a2enmod -q ssl http2; a2ensite -q default-ssl
printf '{\nauto_https off\n}\ncaddy.test:8444 {\ntls /etc/lab.crt /etc/lab.key\nrespond caddy\n}\n' >/etc/caddy/Caddyfile
sed -i 's/^server.port .*/server.port = 8082/' /etc/lighttpd/lighttpd.conf
printf 'listen site\n bind :8083\n server nginx 127.0.0.1:8000\nlisten plain\n mode tcp\n bind :8084\n server spy 127.0.0.1:9000\n' >>/etc/haproxy/haproxy.cfg

postconf myhostname=mail.example.org postscreen_greet_action=enforce
postconf -Me 'smtp/inet=smtp inet n - y - 1 postscreen' 'smtpd/pass=smtpd pass - - y - - smtpd' 'tlsproxy/unix=tlsproxy unix - - y - 0 tlsproxy' \
  'submissions/inet=submissions inet n - y - - smtpd -o smtpd_tls_wrappermode=yes'
printf 'server:\n port: 5301\n' >/etc/unbound/unbound.conf.d/lab.conf
printf '%s\n' '[mysqld]' bind_address=10.0.2.15 max_connect_errors=1 performance_schema=on ssl_cert=/etc/lab.crt ssl_key=/etc/lab.key \
  innodb_buffer_pool_size=32M >/etc/mysql/mariadb.conf.d/99-lab.cnf
mariadbd --user=mysql --bootstrap --skip-ssl <<'END'
flush privileges;
create user shop@'%' identified by 'unused';
END
echo 'requirepass unused' >>/etc/redis/redis.conf

touch /var/log/mail.log /var/log/apache2/error.log
printf '%s\n' '[DEFAULT]' maxretry=1 banaction=nftables '[sshd]' enabled=false '[apache-auth]' enabled=true \
  '[postfix]' enabled=true mode=aggressive '[dovecot]' enabled=true 'filter=dovecot[mode=aggressive]' >/etc/fail2ban/jail.d/lab.local
