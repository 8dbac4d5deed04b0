package configtest

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/host/boot"
)

func shell(t *testing.T, script string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "sh", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return string(out)
}

// setup adds services that are started in other ways than Debian's own.
const setup = `
unit() { name=$1; shift; printf '%s\n' '[Service]' "$@" >/etc/systemd/system/$name.service; }
site() { mkdir -p /srv/$1; echo "pid /srv/$1/pid; error_log /srv/$1/log; events {} http { access_log off; server { listen $2; } }" >/srv/$1/nginx.conf; }
echo 'Listen 8080' >/etc/apache2/ports.conf
cp -a /etc/apache2 /etc/apache2-two; mkdir /var/log/apache2-two; echo 'Listen 8081' >/etc/apache2-two/ports.conf
site second 81; chown www-data /srv/second; nginx -t -q
echo 'OPTIONS="-c /srv/second/nginx.conf"' >/etc/default/second
unit second User=www-data AmbientCapabilities=CAP_NET_BIND_SERVICE EnvironmentFile=/etc/default/second 'ExecStart=/usr/sbin/nginx -e stderr $OPTIONS -g "daemon off;"'
site wrapped 82
unit wrapped "ExecStart=/bin/sh -c \"exec /usr/sbin/nginx -c /srv/wrapped/nginx.conf -g 'daemon off;'\""
site private 83
unit private BindPaths=/srv/private:/opt 'ExecStart=/usr/sbin/nginx -c /opt/nginx.conf -g "daemon off;"'
printf 'listen l\n bind "127.0.0.1:$PORT"\n timeout client "${WAIT}"\n' | tee -a /etc/haproxy/haproxy.cfg >/srv/lb.cfg
printf 'PORT=8082\nWAIT="5s"\n' >>/etc/default/haproxy
unit lb 'ExecStart=/bin/sh -c "PORT=8083 WAIT=1s exec /usr/sbin/haproxy -W -f /srv/lb.cfg"'
(umask 077; cat /etc/ssl/certs/ssl-cert-snakeoil.pem /etc/ssl/private/ssl-cert-snakeoil.key >/srv/site.pem)
printf 'global\n user haproxy\nlisten l\n bind 127.0.0.1:8084\n' >/srv/dropped.cfg
sed 's|8084|8085 ssl crt /srv/site.pem|' /srv/dropped.cfg >/srv/secret.cfg
for name in dropped secret; do unit $name "ExecStart=/bin/sh -c 'exec /usr/sbin/haproxy -f /srv/$name.cfg'"; done
cp /etc/ssh/sshd_config /srv/sshd_config
unit sftp RuntimeDirectory=sshd 'ExecStart=/bin/sh -c "exec /usr/sbin/sshd -D -f /srv/sshd_config -p 23"'
mkdir -p /srv/jail/etc; echo 'options { listen-on port 5300 { 127.0.0.1; }; listen-on-v6 { none; }; pid-file none; }; controls {};' >/srv/jail/etc/jail.conf; chown bind /srv/jail
unit jail 'Environment=CONF=/etc/jail.conf' 'ExecStart=/usr/sbin/named -f -u bind -c ${CONF} -t /srv/jail'
printf 'server:\n port: 5301\n' >/etc/unbound/unbound.conf
(umask 077; printf 'server:\n port: 5302\n' >/srv/resolver.conf)
unit resolver 'ExecStart=/usr/sbin/unbound -d -p -c /srv/resolver.conf'
pg_createcluster 15 hardened -- -N >/dev/null; mkdir /etc/systemd/system/postgresql@15-hardened.service.d
printf '[Service]\nProtectSystem=full\n' >/etc/systemd/system/postgresql@15-hardened.service.d/own.conf
unit unbound 'ExecStart=/usr/sbin/unbound -d -p'
install -d -o postgres /srv/pg; setpriv --reuid=postgres --regid=postgres --init-groups /usr/lib/postgresql/15/bin/initdb -N /srv/pg >/dev/null 2>&1
unit pgdg User=postgres Environment=PGDATA=/srv/pg 'ExecStart=/usr/lib/postgresql/15/bin/postmaster -D ${PGDATA} --port=5440'
echo 'hostssl all all 192.0.2.0/24 md5' >>/srv/pg/pg_hba.conf
touch /etc/postgresql/15/main/conf.d/own.conf
postconf myhostname=mail.example.org; postmulti -e init; postmulti -I postfix-out -e create; postmulti -i postfix-out -e enable
systemctl daemon-reload
`

func TestRealPrograms(t *testing.T) {
	if units := os.Getenv("AFLOAT_TEST_UNITS"); units != "" { // this is the child in the sandbox
		failed, err := (&Tester{Root: "/", Ask: boot.Here, Run: boot.BySystemd, ReadOnly: (&boot.SharedUnits{ReadOnly: true}).Run}).Test(t.Context(), strings.Fields(units))
		for _, f := range failed {
			fmt.Print(f.Unit, " ")
		}
		fmt.Println(err)
		return
	}
	if os.Getenv("AFLOAT_SERVICES") == "" {
		t.Skip("make test-services runs it")
	}
	cases := []struct{ unit, file, line, want string }{
		{"nginx", "/etc/nginx/sites-available/default", "bogus on;", `unknown directive "bogus"`},
		{"second", "/srv/second/nginx.conf", "bogus on;", `unknown directive "bogus"`},
		{"second", "/etc/default/second", "OPTIONS='-c /srv/absent.conf'", "/srv/absent.conf"},
		{"wrapped", "/srv/wrapped/nginx.conf", "bogus on;", `unknown directive "bogus"`},
		{"private", "/srv/private/nginx.conf", "bogus on;", ""},
		{"apache2", "/etc/apache2/ports.conf", "Bogus on", "Invalid command 'Bogus'"},
		{"apache2@two", "/etc/apache2-two/ports.conf", "Bogus on", "Invalid command 'Bogus'"},
		{"haproxy", "/etc/haproxy/haproxy.cfg", " bogus", "unknown keyword 'bogus'"},
		{"lb", "/srv/lb.cfg", " bogus", "unknown keyword 'bogus'"},
		{"dropped", "/srv/dropped.cfg", " bogus", "unknown keyword 'bogus'"},
		{"secret", "/srv/secret.cfg", "# its user cannot read the key", ""},
		{"ssh", "/etc/ssh/sshd_config", "Bogus yes", "Bad configuration option: Bogus"},
		{"sftp", "/srv/sshd_config", "Bogus yes", "Bad configuration option: Bogus"},
		{"php8.2-fpm", "/etc/php/8.2/fpm/pool.d/www.conf", "bogus = 1", "unknown entry 'bogus'"},
		{"postgresql@15-main", "/etc/postgresql/15/main/conf.d/own.conf", "bogus = 1", `unrecognized configuration parameter "bogus"`},
		{"postgresql@15-main", "/var/lib/postgresql/15/main/postgresql.auto.conf", "shared_buffers = 'bogus'", `invalid value for parameter "shared_buffers"`},
		{"postgresql@15-main", "/etc/postgresql/15/main/pg_hba.conf", "local all all bogus", `invalid authentication method "bogus"`},
		{"pgdg", "/srv/pg/postgresql.conf", "bogus = 1", `unrecognized configuration parameter "bogus"`},
		{"pgdg", "/srv/pg/pg_hba.conf", "bogus", `invalid connection type "bogus"`},
		{"named", "/etc/bind/named.conf.local", "bogus;", "unknown option 'bogus'"},
		{"jail", "/srv/jail/etc/jail.conf", "bogus;", "unknown option 'bogus'"},
		{"postfix@-", "/etc/postfix/main.cf", "bogus line", "missing '='"},
		{"postfix@-", "/etc/postfix/main.cf", "message_size_limit = bogus", "bad numerical configuration"},
		{"postfix@-", "/etc/postfix/master.cf", "bogus inet", "bad field count"},
		{"postfix@postfix-out", "/etc/postfix-out/main.cf", "message_size_limit = bogus", "bad numerical configuration"},
		{"postgresql@15-hardened", "/etc/postgresql/15/hardened/postgresql.conf", "bogus = 1", `unrecognized configuration parameter "bogus"`},
		{"resolver", "/srv/resolver.conf", "bogus: 1", "unknown keyword 'bogus'"},
		{"unbound", "/etc/unbound/unbound.conf", "include: /srv/absent.conf", "/srv/absent.conf"},
		{"unbound", "/etc/unbound/unbound.conf", " access-control: bogus allow", "bogus"},
		{"unbound", "/etc/unbound/unbound.conf", "bogus: 1", "unknown keyword 'bogus'"},
	}
	var units []string
	for _, c := range cases {
		units = append(units, c.unit+".service")
	}
	list := strings.Join(units, " ")
	shell(t, setup+"systemctl start "+list+` || { journalctl -n 60; exit 1; }
		for i in $(seq 300); do pg_isready -q -p 5440 && [ -s /srv/second/pid ] && [ -s /srv/wrapped/pid ] && break; sleep 0.1; done`)
	state := "systemctl is-active " + list + "; systemctl show -p MainPID " + list + "; cat /run/nginx.pid /run/php/*.pid /srv/second/pid; ls /run/php"
	before := shell(t, state)
	tester := Tester{Root: "/", Dir: t.TempDir(), Ask: boot.Here, Run: boot.BySystemd, ReadOnly: (&boot.SharedUnits{ReadOnly: true}).Run}

	shell(t, "rm /srv/second/log")
	if failed, err := tester.Test(t.Context(), units); len(failed) > 0 || err != nil {
		t.Errorf("good configurations: %q, %v", failed, err)
	}
	if files := shell(t, "ls /srv/second"); strings.Contains(files, "log") {
		t.Errorf("the test has written to the service's directory: %s", files)
	}
	for _, c := range cases {
		unit := []string{c.unit + ".service"}
		start := time.Now()
		if failed, err := tester.Test(t.Context(), unit); len(failed) > 0 || err != nil {
			t.Errorf("%s: %q, %v", c.unit, failed, err)
		}
		took := time.Since(start)
		good, err := os.ReadFile(c.file)
		if err != nil {
			t.Fatal(err)
		}
		write(t, c.file, string(good)+"\n"+c.line+"\n", 0o644)
		failed, err := tester.Test(t.Context(), unit)
		write(t, c.file, string(good), 0o644)
		t.Logf("%s passes in %s, and fails with %q", c.unit, took.Round(time.Millisecond), failed)
		if err != nil || (len(failed) == 0) != (c.want == "") || len(failed) > 0 && !strings.Contains(failed[0].Detail, c.want) {
			t.Errorf("%s with %q: want %q (%v)", c.unit, c.line, c.want, err)
		}
	}
	write(t, tester.Dir+"/"+Hooks+"/apache2@.service", "#!/bin/sh\necho $AFLOAT_UNIT; exit 1", 0o755)
	if failed, err := tester.Test(t.Context(), units); len(failed) != 1 || !strings.HasSuffix(failed[0].Detail, ": apache2@two.service") || err != nil {
		t.Errorf("a hook: %q, %v", failed, err)
	}
	// These two tests need the main process, which the agent reads from its sandbox.
	out := shell(t, `echo bogus | tee -a /srv/wrapped/nginx.conf >>/etc/postgresql/15/main/pg_hba.conf
		systemd-run --quiet --wait --pipe -E AFLOAT_TEST_UNITS="`+list+`" -p ProtectSystem=strict -p ProtectHome=yes -p PrivateTmp=yes -p MemoryDenyWriteExecute=yes \
		-p 'CapabilityBoundingSet=CAP_SYS_PTRACE CAP_DAC_OVERRIDE CAP_DAC_READ_SEARCH' `+os.Args[0]+` -test.run=TestRealPrograms`)
	if !strings.HasPrefix(out, "postgresql@15-main.service wrapped.service <nil>\n") {
		t.Errorf("from the sandbox: %s", out)
	}
	if after := shell(t, state); after != before {
		t.Errorf("the tests changed the services from\n%s\nto\n%s", before, after)
	}
}
