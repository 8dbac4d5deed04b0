package full

import (
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/model/software"
)

// realService is a service of Debian, with a client for its port and a mistake that its configuration test finds.
type realService struct {
	unit string
	// port is 0 for a service without one.
	port int
	client
	// program is the row of package software that has the test. line is the mistake, which is added to file.
	program, file, line string
}

// client is a request, and a pattern of its answer, which is read as Latin-1.
type client struct{ network, request, answer string }

var (
	httpClient     = client{"tcp", "GET / HTTP/1.0\r\n\r\n", `^HTTP/1\.. [2-4]`}
	postgresClient = client{"tcp", "\x00\x00\x00\x08\x04\xd2\x16\x2f", `^[SN]`}
	// dnsClient asks for www.shop.test, without recursion.
	dnsClient = client{"udp", "AF\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x03www\x04shop\x04test\x00\x00\x01\x00\x01", `^AF`}
)

func greeting(pattern string) client { return client{"tcp", "", pattern} }

// crowd is the services of one image. Its script in testdata/services sets them up.
type crowd struct {
	name, image string
	services    []realService
	// stopped are those that Debian's own updates stop for longer than a restart.
	stopped []string
}

var frontCrowd = crowd{
	name: "front",
	image: "--install=apache2,bind9,caddy,cron,dovecot-imapd,exim4-daemon-light,haproxy,lighttpd,mariadb-server,memcached,mosquitto,needrestart," + //nolint:misspell // an MQTT broker
		"openssh-server,pgbouncer,php-fpm,postgresql,redis-server,rsyslog,squid,supervisor,tinyproxy,unattended-upgrades",
	stopped: []string{"dovecot.service", "exim4.service", "mariadb.service", "postgresql@15-main.service"},
	services: []realService{
		{"apache2", 8080, httpClient, "Apache", "/etc/apache2/ports.conf", "Bogus on"},
		{"caddy", 80, httpClient, "Caddy", "/etc/caddy/Caddyfile", ":81 {\nbogus\n}"},
		{unit: "cron"},
		{"dovecot", 143, greeting(`^\* OK`), "Dovecot", "/etc/dovecot/dovecot.conf", "mail_max_userip_conections = 20"},
		{"exim4", 25, greeting(`^220 `), "Exim", "/etc/exim4/exim4.conf.template", "bogus = 1"},
		{"haproxy", 8081, httpClient, "HAProxy", "/etc/haproxy/haproxy.cfg", " bogus"},
		{"lighttpd", 8082, httpClient, "lighttpd", "/etc/lighttpd/lighttpd.conf", "bogus 1"},
		{"mariadb", 3306, greeting(`MariaDB`), "MariaDB", "/etc/mysql/mariadb.conf.d/50-server.cnf", "[mysqld]\ninnodb_bufer_pool_size=256M"},
		{unit: "memcached", port: 11211, client: client{"tcp", "version\r\n", `^VERSION`}},
		{unit: "mosquitto", port: 1883, client: client{"tcp", "\x10\x0d\x00\x04MQTT\x04\x02\x00\x3c\x00\x01a", `^\x20\x02\x00\x00`}}, //nolint:misspell // its name
		{"named", 53, client{"udp", dnsClient.request, `(?s)^AF\x84.*\x7f\x00\x00\x01`}, "BIND", "/etc/bind/db.shop", "www CNAME ns"},
		{"nginx", 8000, httpClient, "nginx", "/etc/nginx/nginx.conf", "bogus;"},
		{unit: "pgbouncer", port: 6432, client: postgresClient},
		{unit: "php8.2-fpm", program: "php-fpm", file: "/etc/php/8.2/fpm/pool.d/www.conf", line: "bogus = 1"},
		{"postgresql@15-main", 5432, postgresClient, "PostgreSQL", "/etc/postgresql/15/main/postgresql.conf", "bogus = 1"},
		{unit: "redis-server", port: 6379, client: client{"tcp", "PING\r\n", `^\+PONG`}},
		{unit: "rsyslog"},
		{"squid", 3128, httpClient, "Squid", "/etc/squid/squid.conf", "http_access allow bogus"},
		{"ssh", 22, greeting(`^SSH-2`), "OpenSSH", "/etc/ssh/sshd_config", "Bogus yes"},
		{unit: "supervisor"},
		{unit: "tinyproxy", port: 8888, client: client{"tcp", "GET http://127.0.0.1:8082/ HTTP/1.0\r\n\r\n", `^HTTP/1`}},
	},
}

var backCrowd = crowd{
	name: "back",
	image: "--install=at,beanstalkd,chrony,dnsdist,dnsmasq,etcd-server,fail2ban,freeradius,gir1.2-nm-1.0,iptables,knot,monit,nats-server,nsd,opendkim,openvpn," +
		"polkitd,postfix,prometheus-node-exporter,python3-dbus,python3-firewall,python3-gi,python3-nftables,rabbitmq-server,rpcbind,rsync,samba,slapd,snmpd," +
		"stunnel4,syslog-ng-core,unbound,vsftpd",
	services: []realService{
		{unit: "atd"},
		{unit: "beanstalkd", port: 11300, client: client{"tcp", "list-tubes\r\n", `^OK`}},
		{"chrony", 123, client{"udp", "\x23" + string(make([]byte, 39)) + "12345678", `12345678`}, "chrony", "/etc/chrony/chrony.conf", "bogus"},
		{"dnsdist", 5305, dnsClient, "dnsdist", "/etc/dnsdist/dnsdist.conf", "bogus("},
		{"dnsmasq", 5303, dnsClient, "dnsmasq", "/etc/dnsmasq.conf", "bogus"},
		{unit: "etcd", port: 2379, client: httpClient},
		{unit: "fail2ban", program: "Fail2ban", file: "/etc/fail2ban/jail.d/lab.local", line: "[broken"},
		{unit: "firewalld"},
		{"freeradius", 1812, client{"udp", "\x01A\x00\x17" + "0123456789abcdef" + "\x01\x03x", `^\x03A`}, "FreeRADIUS", "/etc/freeradius/3.0/radiusd.conf", "bogus {"},
		{"knot", 5304, dnsClient, "Knot DNS", "/etc/knot/knot.conf", "bogus: 1"},
		{unit: "monit"},
		{"nats-server", 4222, greeting(`^INFO`), "NATS", "/etc/nats-server.conf", "bogus: 1"},
		{"nsd", 5302, dnsClient, "NSD", "/etc/nsd/nsd.conf", "bogus: 1"},
		{"opendkim", 8891, client{"tcp", "\x00\x00\x00\x0dO\x00\x00\x00\x06\x00\x00\x01\xff\x00\x1f\xff\xff", `^\x00\x00\x00.O`}, "OpenDKIM", "/etc/opendkim.conf", "Bogus 1"},
		{unit: "openvpn-server@lab", port: 1194, client: client{"tcp", "\x00\x0e\x38sessionx\x00\x00\x00\x00\x00", `(?s)^\x00.\x40`}},
		{"postfix@-", 25, greeting(`^220 `), "Postfix", "/etc/postfix/master.cf", "bogus inet"},
		{unit: "prometheus-node-exporter", port: 9100, client: httpClient},
		{unit: "rabbitmq-server", port: 5672, client: client{"tcp", "AMQP\x00\x00\x09\x01", `^\x01`}},
		{unit: "rpcbind", port: 111, client: client{"udp", "call\x00\x00\x00\x00\x00\x00\x00\x02\x00\x01\x86\xa0\x00\x00\x00\x02" + string(make([]byte, 20)), `^call`}},
		{unit: "rsync", port: 873, client: greeting(`^@RSYNCD`)},
		{"slapd", 389, client{"tcp", "\x30\x0c\x02\x01\x01\x60\x07\x02\x01\x03\x04\x00\x80\x00", `^\x30`}, "OpenLDAP", "/etc/ldap/slapd.d/cn=config.ldif", "olcThreads: bogus"},
		{"smbd", 445, client{"tcp", "\x00\x00\x00\x2e\xffSMB\x72" + string(make([]byte, 28)) + "\x0b\x00\x02SMB 2.002\x00", `SMB`}, "Samba", "/etc/samba/smb.conf", "read only = bogus"},
		{unit: "snmpd", port: 161, client: client{"udp", "\x30\x21\x02\x01\x01\x04\x06public\xa1\x14\x02\x01\x01\x02\x01\x00\x02\x01\x00\x30\x09\x30\x07\x06\x03\x2b\x06\x01\x05\x00", `public`}},
		{unit: "stunnel@lab", port: 8444, client: httpClient},
		{unit: "syslog-ng", program: "syslog-ng", file: "/etc/syslog-ng/syslog-ng.conf", line: "bogus;"},
		{"unbound", 5301, dnsClient, "Unbound", "/etc/unbound/unbound.conf", "bogus: 1"},
		{unit: "vsftpd", port: 21, client: greeting(`^220 `)},
	},
}

// TestServicesCoverTheTable needs no container, so that a row without a real test fails every run of the tests.
func TestServicesCoverTheTable(t *testing.T) {
	all := slices.Concat(frontCrowd.services, backCrowd.services)
	for _, p := range software.Programs() {
		if hasMistake := slices.ContainsFunc(all, func(s realService) bool { return s.program == p.Name }); hasMistake != (p.Test.Checks != nil) {
			t.Errorf("%s needs both a test and a mistake that it finds, or neither", p.Name)
		}
	}
}
