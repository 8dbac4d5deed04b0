package full

import (
	"slices"
	"testing"
)

// brokenHandshakes is an OpenSSL in which every handshake returns an error. Its code is that of amd64.
var brokenHandshakes = repack{"libssl3", `library=usr/lib/x86_64-linux-gnu/libssl.so.3
at=$(nm -D "$library" | awk '$3 ~ /^SSL_do_handshake@/ {print $1}')
printf '\270\377\377\377\377\303' | dd of="$library" bs=1 seek=$((0x$at)) conv=notrunc status=none`}

const (
	answerKey = `openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=lab -keyout /etc/lab.key -out /etc/lab.crt 2>/dev/null
chmod 644 /etc/lab.key
`
	answerShop = answerKey + `mkdir -p /srv/shop; echo '<?php echo str_rot13("fubc");' >/srv/shop/index.php
echo 'server { listen 443 ssl; server_name shop.test; ssl_certificate /etc/lab.crt; ssl_certificate_key /etc/lab.key; root /srv/shop; index index.php;
  location ~ \.php$ { include snippets/fastcgi-php.conf; fastcgi_pass unix:/run/php/php8.2-fpm.sock; } }' >/etc/nginx/conf.d/shop.conf
`
	// answerApplication accepts only the name of its site, as Django does.
	answerApplication = `cat >/srv/app.py <<'END'
def application(environ, start):
    start("200 OK" if environ.get("HTTP_HOST", "").startswith("app.test") else "400 Bad Request", [])
    return [b"app"]
END
printf '%s\n' '[Service]' User=www-data RuntimeDirectory=app WorkingDirectory=/srv 'ExecStart=/usr/bin/gunicorn -b unix:/run/app/app.sock app' \
  '[Install]' WantedBy=multi-user.target >/etc/systemd/system/app.service
echo 'server { listen 8011; server_name app.test; location / { proxy_set_header Host $host; proxy_pass http://unix:/run/app/app.sock; } }' >/etc/nginx/conf.d/app.conf
`
	httpsWorks    = "curl -fsSk --resolve shop.test:443:127.0.0.1 https://shop.test/ | grep -qx shop"
	appWorks      = "curl -fsS -H 'Host: app.test' http://127.0.0.1:8011/"
	startTLSWorks = "echo QUIT | timeout 5 openssl s_client -brief -starttls smtp -connect 127.0.0.1:25 2>&1 | grep -q ESTABLISHED"
	imapsWorks    = "echo a LOGOUT | timeout 5 openssl s_client -quiet -connect 127.0.0.1:993 | grep -q '^a OK'"
)

func TestRegressionsAnswer(t *testing.T) {
	faults := []regression{{
		name: "https", packages: []string{"php-fpm"}, setup: answerShop, units: []string{"php8.2-fpm", "nginx"},
		bad: brokenHandshakes, works: httpsWorks, names: []string{"shop.test", "TLS handshake failed"}, hosts: 3,
	}, {
		name: "starttls", packages: []string{"postfix"}, setup: "postconf myhostname=mail.example.org", units: []string{"postfix@-"},
		bad: brokenHandshakes, works: startTLSWorks, names: []string{"smtp://127.0.0.1:25"},
	}, {
		name: "imaps", packages: []string{"dovecot-imapd"}, units: []string{"dovecot"},
		bad: brokenHandshakes, works: imapsWorks, names: []string{"TLS handshake failed"},
	}, {
		name: "postgresql-tls", packages: []string{"postgresql"}, units: []string{"postgresql@15-main"},
		bad: brokenHandshakes, names: []string{"postgresql://127.0.0.1:5432"}, play: suspectFirst,
		works: "timeout 5 openssl s_client -brief -starttls postgres -connect 127.0.0.1:5432 </dev/null 2>&1 | grep -q ESTABLISHED",
	}, {
		name: "front-page", packages: []string{"php-fpm"}, setup: answerShop, units: []string{"php8.2-fpm", "nginx"},
		bad:   repack{"php8.2-fpm", "mkdir -p etc/php/8.2/fpm/conf.d; echo disable_functions=str_rot13 >etc/php/8.2/fpm/conf.d/99-lab.ini"},
		works: httpsWorks, names: []string{"https://shop.test/", "status 500"},
	}, {
		name: "application-server", packages: []string{"gunicorn"}, setup: answerApplication, units: []string{"app", "nginx"},
		bad: repack{"python3-gunicorn", `sed -i 's/^\( *\)self.status = status$/\1status = self.status = "500 Error"/' usr/lib/python3/dist-packages/gunicorn/http/wsgi.py
printf '#!/bin/sh\nsystemctl try-restart app\n' >DEBIAN/postinst`},
		works: appWorks, names: []string{"status 500"},
	}, {
		name: "forbidden", packages: []string{"apache2"}, units: []string{"apache2"},
		bad:   repack{"apache2", `printf '<Location />\nRequire all denied\n</Location>\n' >etc/apache2/conf-enabled/lab.conf`},
		works: "curl -fsS -o /dev/null http://127.0.0.1/", names: []string{"status 403"},
	}, {
		name: "bind-refuses", packages: []string{"bind9", "bind9-dnsutils"}, units: []string{"named"},
		bad:   repack{"bind9", `sed -i 's/^options {/& allow-query { none; };/' etc/bind/named.conf.options`},
		works: "dig +short @127.0.0.1 localhost | grep -qx 127.0.0.1", names: []string{"dns://127.0.0.1:53"},
	}, {
		name: "unbound-refuses", packages: []string{"unbound", "bind9-dnsutils"}, units: []string{"unbound"},
		bad:   repack{"unbound", `printf 'server:\n access-control: 127.0.0.1/32 refuse\n' >etc/unbound/unbound.conf.d/lab.conf`},
		works: "dig +short @127.0.0.1 localhost | grep -qx 127.0.0.1", names: []string{"dns://127.0.0.1:53"},
	}, {
		name: "memcached-garbles", packages: []string{"memcached"}, units: []string{"memcached"},
		bad:   repack{"memcached", patchBytes("usr/bin/memcached", "VERSION ", "GARBLED ")},
		works: `printf 'version\r\nquit\r\n' | busybox nc 127.0.0.1 11211 | grep -q VERSION`, names: []string{"memcached://127.0.0.1:11211"},
	}}
	for i := range faults {
		faults[i].want = undoneAndBlocked
	}
	playRegressions(t, slices.Concat(faults, answeringCrowds(t))...)
}

// suspectFirst plays the case of a data store, which a lone host does not break twice in one run.
func suspectFirst(r *regressionRun) {
	r.offer(r.c.bad, r.c.good)
	r.update()
	r.wantWorking()
	if blocks := r.blocks(); len(blocks) != 1 || blocks[0].final() {
		r.Errorf("after the first run, the blocks are %+v, want one suspect", blocks)
	}
	r.update()
	r.judge()
}

// answeringCrowds are harmless updates of hosts with many programs. The result must name each as seen to work.
func answeringCrowds(t *testing.T) []regression {
	script := (&fleet{T: t}).regressionsScript
	return []regression{{
		name: "many-programs", packages: sharedImages["12"], setup: answerShop + answerApplication + script("answer-many"),
		units: []string{"rsyslog", "php8.2-fpm", "app", "idle.socket", "spy", "nginx", "apache2", "caddy", "lighttpd", "haproxy", "postfix@-", "dovecot",
			"named", "unbound", "postgresql@15-main", "mariadb", "redis-server", "memcached", "fail2ban"},
		bad: repack{name: "libssl3"}, want: allKept, works: httpsWorks + "\n" + appWorks + "\nfail2ban-client ping",
		names: []string{"https://shop.test/", "http://app.test:8011/", "http://app.sock/", "tls://far.test", "https://127.0.0.1:8443/", "https://caddy.test:8444/",
			"http://127.0.0.1:8082/", "http://127.0.0.1:8083/", "smtp://127.0.0.1:25", "smtps://127.0.0.1:465", "imap://127.0.0.1:143", "imaps://127.0.0.1:993",
			"pop3://127.0.0.1:110", "pop3s://127.0.0.1:995", "sieve://127.0.0.1:4190", "dns://127.0.0.1:53", "dns://127.0.0.1:5301",
			"postgresql://127.0.0.1:5432", "mysql://10.0.2.15:3306", "redis://127.0.0.1:6379", "memcached://127.0.0.1:11211"},
		after: `test ! -e /run/spied
test "$(systemctl is-active idle.service)" = inactive
if grep ' Ban ' /var/log/fail2ban.log; then exit 1; fi
grep -q 'Ignore 127.0.0.1' /var/log/fail2ban.log
mariadb -Ne 'select count(*) from performance_schema.host_cache' | grep -qx 0`,
	}, {
		name: "other-programs", setup: answerKey + script("answer-others"),
		packages: []string{"dnsmasq", "exim4-daemon-light", "knot", "nsd", "pgbouncer", "systemd-resolved", "tomcat10", "uvicorn"},
		units:    []string{"dnsmasq", "exim4", "knot", "nsd", "pgbouncer", "systemd-resolved", "tomcat10", "app"},
		bad:      repack{name: "libgnutls30"}, want: allKept, works: "curl -fsSk http://127.0.0.1:8011/ https://127.0.0.1:8443/ >/dev/null",
		names: []string{"dns://127.0.0.1:5302", "dns://127.0.0.1:5303", "dns://127.0.0.1:5304", "smtp://127.0.0.1:25", "smtps://127.0.0.1:2465",
			"postgresql://127.0.0.1:6432", "http://127.0.0.1:8011/", "dns://127.0.0.53:53", "http://127.0.0.1:8080/", "https://127.0.0.1:8443/"},
	}}
}
