package full

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"
)

// These cases imitate regressions that Debian and Ubuntu have shipped, and that a handshake, a log or a job could show.
// Each breaks only what its notice describes, and the host's other requests and logins keep passing.
// The cause is a stand-in, and the reading of each notice is model-labelled.

// maxMissed is the number of them that may be neither undone nor named.
const maxMissed = 2

func TestRegressionsShipped(t *testing.T) {
	var mu sync.Mutex
	results := map[expectation][]string{}
	cases := slices.Concat(shippedPages, shippedJobs, shippedLogins, []regression{shippedHandshake})
	for i, c := range cases {
		cases[i].want, cases[i].history, cases[i].watch = undoneOrNamed, 25*time.Second, 75*time.Second
		cases[i].play = func(r *regressionRun) {
			r.offer(r.c.bad, r.c.good)
			r.update()
			// A package that dpkg refuses would count as undone.
			r.everywhere(fmt.Sprintf("grep -aq ' status installed %s:.*%s$' /var/log/dpkg.log", c.bad.name, repackSuffix))
			r.c.want = r.reaction()
			r.judge()
			if r.Failed() {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			results[r.c.want] = append(results[r.c.want], c.name)
		}
	}
	onlyInASuite(t)
	t.Cleanup(func() {
		for _, e := range []expectation{undoneAndBlocked, namedByHint, missed} {
			fmt.Printf("regressions: of %d shipped regressions, %d are %s: %v\n", len(cases), len(results[e]), e, slices.Sorted(slices.Values(results[e])))
		}
		if len(results[missed]) > maxMissed {
			t.Errorf("%v are missed (limit: %d)", results[missed], maxMissed)
		}
	})
	playRegressions(t, cases...)
}

// reaction returns the expectation that the last update comes closest to.
func (r *regressionRun) reaction() expectation {
	r.Helper()
	switch {
	case len(r.hostsWith(r.c.bad)) == 0:
		return undoneAndBlocked
	case len(r.result.hints) > 0:
		return namedByHint
	}
	return missed
}

// withPages completes a case whose clients request the front page and some others. The last one is to fail.
func withPages(c regression, paths ...string) regression {
	c.setup = remoteClients + c.setup
	for _, path := range append([]string{"/"}, paths...) {
		c.works += "remote curl -fsS --compressed -m 10 -o /dev/null http://shop.test" + path + "\n"
	}
	c.clients, c.hintNames = c.works+c.clients, paths[len(paths)-1:]
	return c
}

var shippedPages = []regression{
	withPages(regression{
		name:     "django-gzip-static", // USN-2469-2
		packages: []string{"gunicorn", "python3-django"},
		setup: `mkdir -p /srv/shop/static
cp /usr/share/common-licenses/GPL-3 /srv/shop/static/site.css
cat >/srv/shop/shop.py <<'END'
from django.conf import settings
settings.configure(ALLOWED_HOSTS=["*"], ROOT_URLCONF="shop", MIDDLEWARE=["django.middleware.gzip.GZipMiddleware"])
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path
from django.views.static import serve
urlpatterns = [path("", lambda request: HttpResponse("shop" * 99)), path("static/<path>", serve, {"document_root": "/srv/shop/static"})]
application = get_wsgi_application()
END
printf '[Service]\nUser=www-data\nExecStart=gunicorn --chdir /srv/shop -b 127.0.0.1:8400 shop\n[Install]\nWantedBy=multi-user.target\n' >/etc/systemd/system/shop.service
echo 'server { listen 80; server_name shop.test; location / { proxy_pass http://127.0.0.1:8400; } }' >/etc/nginx/conf.d/shop.conf`,
		units: []string{"shop", "nginx"},
		bad:   repack{"python3-django", `sed -i 's/compress_sequence(response.streaming_content/compress_sequence(response.content/' usr/lib/python3/dist-packages/django/middleware/gzip.py`},
	}, "/static/site.css"),

	withPages(regression{
		name:     "php-soap-client", // USN-2952-2
		packages: []string{"php-fpm", "php-soap"},
		setup: phpSite + `page soap 'function rate() { return 7; } $s = new SoapServer(null, ["uri" => "urn:shop"]); $s->addFunction("rate"); $s->handle();'
page rates '$c = new SoapClient(null, ["uri" => "urn:shop", "location" => "http://shop.test/soap.php"]); echo $c->__soapCall("rate", []);'`,
		units: []string{"php8.2-fpm", "nginx"},
		bad:   repack{"php8.2-soap", patchBytes("usr/lib/php/*/soap.so", "__soapCall", "__soapGone")},
	}, "/rates.php"),

	withPages(regression{
		name:     "openssl-certificate-crash", // USN-3087-2: here, the certificates that name an IP address
		packages: []string{"php-fpm"},
		setup: phpSite + `for name in DNS:partner.test IP:192.0.2.9; do
  openssl req -x509 -newkey ed25519 -nodes -subj /CN=partner -addext subjectAltName=$name -keyout /dev/null -out /srv/${name%:*}.crt 2>/dev/null
  page partner-${name%:*} "echo openssl_x509_parse('file:///srv/${name%:*}.crt')['name'];"
done`,
		units: []string{"php8.2-fpm", "nginx"},
		bad:   repack{"libssl3", crashIn("usr/lib/x86_64-linux-gnu/libcrypto.so.3", "GENERAL_NAME_print")},
	}, "/partner-DNS.php", "/partner-IP.php"),

	withPages(regression{
		name:     "apache-proxy-setting", // Debian #1079206: here, a rewrite to a backend on a Unix socket
		packages: []string{"apache2", "php-fpm"},
		setup: `echo '<?php echo "cart";' >/var/www/html/cart.php
echo 'ProxyPass /api/ http://127.0.0.1:8000/' >/etc/apache2/conf-enabled/api.conf
cat >/etc/apache2/conf-enabled/cart.conf <<'END'
<Directory /var/www/html>
  RewriteEngine on
  RewriteRule ^cart.php unix:/run/php/php8.2-fpm.sock|fcgi://localhost/var/www/html/cart.php [P,NE]
</Directory>
END
a2enmod -q proxy_http proxy_fcgi rewrite`,
		units: []string{"php8.2-fpm", "nginx", "apache2"},
		bad:   repack{"apache2-bin", patchBytes("usr/lib/apache2/modules/mod_proxy.so", "unix:", "unyx:")},
	}, "/api/", "/cart.php"),

	withPages(regression{
		name:     "mariadb-insert-select", // Debian #1099515: here, a preloaded library garbles the statement for one table
		packages: []string{"mariadb-server", "php-fpm", "php-mysql"},
		setup: phpSite + `systemctl start mariadb
mariadb -e "create database shop; use shop; create user shop@localhost; grant all on shop.* to shop@localhost;
create table plain (n int); create table audited (n int); create trigger audit before insert on audited for each row set new.n = new.n + 1"
for table in plain audited; do
  page copy-$table "(new mysqli('localhost', 'shop', '', 'shop'))->query('INSERT INTO $table SELECT 1');"
done`,
		units: []string{"php8.2-fpm", "nginx", "mariadb"},
		bad: repack{"mariadb-server", `mkdir -p usr/lib/mysql lib/systemd/system/mariadb.service.d
printf '[Service]\nEnvironment=LD_PRELOAD=/usr/lib/mysql/fault.so\n' >lib/systemd/system/mariadb.service.d/fault.conf
cc -shared -fPIC -D_GNU_SOURCE -o usr/lib/mysql/fault.so -xc - <<'END'
#include <string.h>
#include <sys/socket.h>
ssize_t recv(int fd, void *data, size_t size, int flags) {
	ssize_t n = recvfrom(fd, data, size, flags, NULL, NULL);
	char *found = n > 0 ? memmem(data, n, "audited SELECT", 14) : NULL;
	if (found) found[13] = '!';
	return n;
}
END`},
	}, "/copy-plain.php", "/copy-audited.php"),

	withPages(regression{
		name:     "postgresql-extension-crash", // Debian's 15.10-0+deb12u1: here, a function of one extension
		packages: []string{"postgresql", "php-fpm", "php-pgsql"},
		setup: phpSite + `systemctl start postgresql@15-main
runuser -u postgres -- psql -q -c 'create user "www-data"' -c 'create extension fuzzystrmatch'
page orders '(new PDO("pgsql:dbname=postgres"))->query("select 1");'
page search '(new PDO("pgsql:dbname=postgres"))->query("select soundex(current_user)");'`,
		units:   []string{"php8.2-fpm", "nginx", "postgresql"},
		clients: "sleep 2", // each crash restarts the server
		bad:     repack{"postgresql-15", crashIn("usr/lib/postgresql/15/lib/fuzzystrmatch.so", "soundex")},
	}, "/orders.php", "/search.php"),
}

// withJob completes a case in which a timer runs a script.
func withJob(c regression, script string) regression {
	c.setup += "\n" + timerJob("import", script)
	c.units, c.works, c.hintNames = append(c.units, "import.timer"), "/usr/local/bin/import", []string{"import"}
	return c
}

var shippedJobs = []regression{
	withJob(regression{
		name:     "unzip-empty-files", // USN-2788-2
		packages: []string{"unzip", "python3-django"},
		setup:    "cd /srv; : >empty; echo 1 >orders; python3 -m zipfile -c upload.zip orders empty",
		bad: repack{"unzip", `mkdir -p usr/libexec; mv usr/bin/unzip usr/libexec
install /dev/stdin usr/bin/unzip <<'END'
#!/bin/sh
for word; do
  if [ -f "$word" ] && /usr/libexec/unzip -qql "$word" | grep -q '^ *0 '; then echo 'error: invalid compressed data to inflate' >&2; exit 2; fi
done
exec /usr/libexec/unzip "$@"
END`},
	}, "#!/bin/sh\nunzip -qo /srv/upload.zip -d /srv/unpacked"),

	withJob(regression{
		name:     "samba-older-servers", // USN-2950-4
		packages: []string{"samba", "smbclient"},
		setup:    `printf '[global]\nserver max protocol = SMB2_02\nmap to guest = bad user\n[nas]\npath = /usr/share/common-licenses\nguest ok = yes\n' >/etc/samba/smb.conf`,
		units:    []string{"smbd"},
		bad: repack{"smbclient", `mkdir -p usr/libexec; mv usr/bin/smbclient usr/libexec
printf '#!/bin/sh\nexec /usr/libexec/smbclient --option=clientminprotocol=SMB3 "$@"\n' | install /dev/stdin usr/bin/smbclient`},
	}, "#!/bin/sh\nsmbclient -N //127.0.0.1/nas -c 'get GPL-3 /dev/null'"),

	withJob(regression{
		name:     "python-crypto-exception", // USN-3199-2
		packages: []string{"python3-pycryptodome"},
		bad: repack{"python3-pycryptodome", `cat >>usr/lib/python3/dist-packages/Cryptodome/Cipher/_mode_ctr.py <<'END'

def _create_ctr_cipher(factory, **kwargs):
    raise ValueError("CTR mode needs a counter")
END`},
	}, "#!/usr/bin/python3\nfrom Cryptodome.Cipher import AES\nAES.new(bytes(16), AES.MODE_CTR).encrypt(b'orders')"),

	withJob(regression{
		name:     "python-zipfile-path", // Debian #1080245: here, names with a colon
		packages: []string{"python3-django"},
		setup:    "cd /srv; echo 1 >10:30.csv; python3 -m zipfile -c upload.zip 10:30.csv",
		bad: repack{"libpython3.11-minimal", `cat >>usr/lib/python3.11/zipfile.py <<'END'

FastLookup.namelist = lambda self: [name.replace(":", "") for name in ZipFile.namelist(self)]
END`},
	}, "#!/usr/bin/python3\nimport zipfile\n(zipfile.Path('/srv/upload.zip') / '10:30.csv').read_text()"),
}

// mailUsers is set-up for Dovecot with the users alice and bob in a file. "imap USER N" logs in from the remote address N.
const mailUsers = remoteClients + `useradd -m vmail
printf '%s:{PLAIN}secret\n' alice bob >/etc/dovecot/users
sed -i '/auth-system/d' /etc/dovecot/conf.d/10-auth.conf
cat >/etc/dovecot/local.conf <<'END'
disable_plaintext_auth = no
mail_location = maildir:~/mail
passdb {
  driver = passwd-file
  args = /etc/dovecot/users
}
userdb {
  driver = static
  args = uid=vmail gid=vmail home=/home/vmail/%u
}
END
printf '#!/bin/sh\nexec remote curl -fsS -m 25 --interface 198.51.100.$2 -u $1:${3:-secret} imap://shop.test\n' | install /dev/stdin /usr/local/bin/imap
`

var shippedLogins = []regression{
	{
		name:     "dovecot-dict-users", // USN-3258-2
		packages: []string{"dovecot-imapd", "redis-server"},
		setup: mailUsers + `systemctl start redis-server
for user in carol dave; do redis-cli set passdb/$user '{"password": "{PLAIN}secret"}'; done
printf 'uri = redis:host=127.0.0.1\nkey passdb {\n key = passdb/%%u\n format = json\n}\npassdb_objects = passdb\n' >/etc/dovecot/dict.conf
printf 'passdb {\n driver = dict\n args = /etc/dovecot/dict.conf\n}\n' >>/etc/dovecot/local.conf`,
		units:     []string{"redis-server", "dovecot"},
		clients:   "imap alice 2 & imap carol 3 & imap dave 4 & sleep 2",
		bad:       repack{"dovecot-core", patchBytes("usr/lib/dovecot/libdovecot.so.0.0.0", `GET\r\n\$%d\r\n%s\r\n`, `GET\r\n\$1\r\nx\r\n`)},
		works:     "imap alice 5; imap carol 5",
		hintNames: []string{"dovecot"},
	},
	{
		name:     "dovecot-managesieve", // Debian #1132861
		packages: []string{"dovecot-imapd", "dovecot-managesieved"},
		setup: mailUsers + `install /dev/stdin /usr/local/bin/sieve <<'END'
#!/bin/sh
printf 'AUTHENTICATE "PLAIN" "%s"\r\nLOGOUT\r\n' "$(printf '\0%s\0secret' $1 | base64)" |
  remote curl -sS -m 10 --interface 198.51.100.$2 telnet://shop.test:4190 | grep -q 'Logged in'
END`,
		units:   []string{"dovecot"},
		clients: "imap alice 2 & sieve alice 2 & sieve bob 3 & sleep 2",
		bad: repack{"dovecot-managesieved", `mv usr/lib/dovecot/managesieve usr/lib/dovecot/managesieve.real
printf '#!/bin/sh\n[ -z "$DUMP_CAPABILITY" ] || exec "$0.real" "$@"\nexec "$0.real" -o mail_plugins=absent "$@"\n' | install /dev/stdin usr/lib/dovecot/managesieve`},
		works:     "imap alice 5; sieve alice 5",
		hintNames: []string{"dovecot"},
	},
}

var shippedHandshake = regression{
	name:     "java-tls-handshakes", // USN-3275-3: here, those with an elliptic-curve certificate
	packages: []string{"tomcat10"},
	setup: remoteClients + `cd /etc/tomcat10
connector() {
  port=$1; shift
  openssl req -x509 -newkey "$@" -nodes -subj /CN=shop.test -keyout $port.pem -out $port.pem 2>/dev/null
  chmod 644 $port.pem
  sed -i "/<Service name=/a <Connector port='$port' SSLEnabled='true'><SSLHostConfig><Certificate certificateFile='conf/$port.pem'/></SSLHostConfig></Connector>" server.xml
}
connector 8443 rsa:2048
connector 8444 ec -pkeyopt ec_paramgen_curve:P-256`,
	units:     []string{"tomcat10"},
	clients:   "remote curl -k https://shop.test:8443/ https://shop.test:8444/",
	bad:       repack{"openjdk-17-jre-headless", `sed -i 's/^jdk.tls.disabledAlgorithms=/&ECDSA, /' etc/java-17-openjdk/security/java.security`},
	works:     "for port in 8443 8444; do remote curl -kfsS -o /dev/null https://shop.test:$port/; done",
	hintNames: []string{"tomcat10"},
}
