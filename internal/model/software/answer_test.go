package software

import (
	"fmt"
	"net/netip"
	"path"
	"strings"
	"testing"
)

// describe lists endpoints as "PROTOCOL[+tls] SOCKET [HOST] [>BACKEND]... [!STATUS]...". A backend elsewhere is "?".
func describe(all []Endpoint) string {
	var lines []string
	for _, e := range all {
		line := strings.TrimSpace(fmt.Sprint(e.Protocol, map[bool]string{true: "+tls"}[e.TLS], " ", e.Socket, " ", e.Host))
		for _, b := range e.Backends {
			line += " >" + map[bool]string{true: "?", false: b.String()}[b == elsewhere]
		}
		for _, status := range e.Refusals {
			line += fmt.Sprint(" !", status)
		}
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return strings.Join(lines, "; ")
}

func TestEndpoints(t *testing.T) {
	const (
		nginx, nginxConf   = "/usr/sbin/nginx", "/etc/nginx/nginx.conf"
		apache, apacheConf = "/usr/sbin/apache2 -k start", "/etc/apache2/apache2.conf"
		caddy, caddyfile   = "/usr/bin/caddy run --config /etc/caddy/Caddyfile", "/etc/caddy/Caddyfile"
	)
	http := func(text string) files { return files{nginxConf: "http {" + text + "}"} }
	for name, tt := range map[string]struct {
		command, sockets string
		files            files
		want             string
	}{
		"nginx's sites": {nginx, "", http(`server { listen [::]:80; listen 80 default_server; server_name _; }
			server { listen 443 ssl; listen 443 quic; server_name *.a.test a.test; } server { listen 443; server_name .B.test; } server { server_name ~^c; }`),
			"http 127.0.0.1:80; http+tls 127.0.0.1:443 a.test; http+tls 127.0.0.1:443 b.test"},
		"nginx's backends": {nginx, "", http(`upstream app { server unix:/run/app.sock; server 10.0.0.9:81 backup; } server { location / { proxy_pass http://app/x; }
			location ~ \.php$ { fastcgi_pass localhost:9000; } location /a { proxy_pass http://unix:/run/a.sock:/a; } location /b { proxy_pass $to; } location /c { proxy_pass https://c.test; } }`),
			"http 127.0.0.1:80 >/run/app.sock >10.0.0.9:81 >127.0.0.1:9000 >/run/a.sock >? >?"},
		"a status page on loopback": {nginx, "", http(`server { listen 127.0.0.1; } server { server_name a.test; }`), "http 127.0.0.1:80; http 127.0.0.2:80 a.test"},
		"nginx's rate limits": {nginx, "", http(`limit_req zone=a; server { listen 81; } server { listen 82; limit_req_status 403; } server { listen 83; limit_req_status 444; }`),
			"http 127.0.0.1:81 !503; http 127.0.0.1:82 !403; http 127.0.0.1:83 >? !444"},
		"a status for one location": {nginx, "", http(`server { location / { limit_req zone=a; } location /a { limit_req_status 403; } location /b { limit_req_status 429; } }`),
			"http 127.0.0.1:80 !403 !429 !503"},
		"streams and the PROXY protocol": {nginx, "", files{nginxConf: "stream { server { listen 80; } } http { server { listen 81 proxy_protocol; } server { listen 81; server_name a; } }"}, ""},
		"files that cannot be read": {nginx, "", http(`include gone; server { listen 81; } server { server_name a; } server { listen 82; server_name b; include gone; }`),
			"http 127.0.0.1:81 >?; http 127.0.0.1:80 a; http 127.0.0.1:82 b >?"},
		"unbalanced braces": {nginx, "", http(`server { listen 81; `), ""},

		"Apache's sites": {apache, "tcp/[::]:80 tcp/[::]:443 tcp/10.0.0.1:81", files{
			apacheConf: "Include sites/\n<FilesMatch \"\\.php$\">\nSetHandler \"proxy:unix:/run/php.sock|fcgi://localhost\"\n</FilesMatch>",
			"/etc/apache2/sites/a": "<VirtualHost *:80>\n</VirtualHost>\n<IfModule ssl>\n<virtualhost _default_:443>\nServerName https://a.test:443\nSSLEngine On\n" +
				"ProxyPass /x !\nProxyPass / \\\n http://127.0.0.1:8000/ retry=0\nRewriteRule ^/b http://b.test/ [L,P]\nRewriteRule ^/c http://c.test/ [R]\n</virtualhost>\n</IfModule>"},
			"http 127.0.0.1:80 >/run/php.sock; http 10.0.0.1:81 >/run/php.sock; http+tls 127.0.0.1:443 a.test >/run/php.sock >127.0.0.1:8000 >?"},
		"Apache's balancer": {"/usr/sbin/httpd", "tcp/[::]:80", files{"/etc/httpd/conf/httpd.conf": "<Proxy balancer://a>\nBalancerMember ajp://10.0.0.2\n</Proxy>\nProxyPass / balancer://a/"},
			"http 127.0.0.1:80 >10.0.0.2:8009"},
		"Apache's lines with CRLF": {apache, "tcp/[::]:80", files{apacheConf: "ProxyPass / \\\r\n http://10.0.0.9/\r\n"}, "http 127.0.0.1:80 >10.0.0.9:80"},
		"a file that a proxy's sites inherit": {apache, "tcp/[::]:80", files{apacheConf: "LoadModule proxy_module x.so\nInclude gone\n<VirtualHost *:80>\nServerName a.test\n</VirtualHost>"},
			"http 127.0.0.1:80 a.test >?"},
		"mod_evasive": {apache, "tcp/[::]:80", files{apacheConf: "LoadModule evasive20_module x.so"}, "http 127.0.0.1:80 >?"},

		"Caddy's sites": {caddy, "tcp/[::]:80 tcp/[::]:8443 tcp/127.0.0.1:2019", files{caddyfile: "{\nhttps_port 8443\n}\n(php) {\nphp_fastcgi unix//run/php.sock\n}\n" +
			":80 {\nfile_server\n}\na.test, http://b.test {\nreverse_proxy /api/* :9000 db:80\n}\n*.c.test {\nfile_server\n}\nd.test {\nimport php\n}"},
			"http 127.0.0.1:80; http+tls 127.0.0.1:8443 a.test >127.0.0.1:9000 >?; http 127.0.0.1:80 b.test >127.0.0.1:9000 >?; http+tls 127.0.0.1:8443 d.test >/run/php.sock"},
		"Caddy's single site": {caddy, "tcp/[::]:81", files{caddyfile: ":81\nfile_server"}, "http 127.0.0.1:81"},
		"lighttpd": {"/usr/sbin/lighttpd -f /etc/l.conf", "tcp/0.0.0.0:80 tcp/0.0.0.0:443", files{
			"/etc/l.conf": "server.port = 80\ninclude_shell \"/usr/share/lighttpd/use-ipv6.pl\"\ninclude \"l.d/*\"\n# $HTTP[\"host\"] == \"old\"",
			"/etc/l.d/a":  `$SERVER["socket"] == ":443" { ssl.engine = "enable" } $HTTP["host"] == "a" { proxy.server = ("" => (("port" => 81, "host" => "10.0.0.2"))) }`},
			"http 127.0.0.1:80 >10.0.0.2:81; http 127.0.0.1:80 a >10.0.0.2:81; http+tls 127.0.0.1:443 >10.0.0.2:81; http+tls 127.0.0.1:443 a >10.0.0.2:81"},
		"HAProxy": {"/usr/sbin/haproxy -f /h.cfg", "", files{"/h.cfg": "defaults\n mode http\nfrontend a\n bind :80,:81\n bind :82 accept-proxy\n default_backend b\nbackend b\n server s 127.0.0.1:8000\n" +
			"listen db\n mode tcp\n bind :5432 ssl\nlisten c\n bind :443 ssl crt x\n http-request track-sc0 src"},
			"http 127.0.0.1:80 >127.0.0.1:8000; http 127.0.0.1:81 >127.0.0.1:8000; http+tls 127.0.0.1:443 >?"},
		"Tomcat": {"/opt/jdk/bin/java -Dcatalina.base=/t org.apache.catalina.startup.Bootstrap start", "tcp/[::]:8005 tcp/[::]:8009 tcp/[::]:8080 tcp/[::]:8443", files{
			"/t/conf/server.xml": `<Server port="8005"><Connector port="8080" redirectPort="8443"/><!-- <Connector port="8080" SSLEnabled="true"/> -->
			<Connector SSLEnabled="true" port="8443"></Connector><Connector protocol="AJP/1.3" port="8009"/>`}, "http 127.0.0.1:8080; http+tls 127.0.0.1:8443"},
		"gunicorn": {"/usr/bin/python3.11 /srv/env/bin/gunicorn app", "tcp/0.0.0.0:8000 /run/app.sock", nil, "http 127.0.0.1:8000; http /run/app.sock"},
		"uvicorn":  {"/usr/bin/python3 -m uvicorn --ssl-certfile=x app", "tcp/[::1]:8000", nil, "http+tls [::1]:8000"},

		"Postfix": {"/usr/lib/postfix/sbin/master -w", "tcp/0.0.0.0:25 tcp/[::]:25 tcp/0.0.0.0:465 tcp/127.0.0.1:9998 tcp/0.0.0.0:26", files{"/etc/postfix/master.cf": "smtp inet n - y - 1 postscreen\n\n" +
			"smtps inet n - y - - smtpd\n# -o x\n  -o smtpd_tls_wrappermode=yes\n127.0.0.1:9998 inet n n n - 0 spawn\n26 inet n - y - - smtpd -o smtpd_upstream_proxy_protocol=haproxy"},
			"smtp 127.0.0.1:25; smtp+tls 127.0.0.1:465"},
		"Exim": {"/usr/sbin/exim4 -bd", "tcp/[::1]:25 tcp/127.0.0.1:25 tcp/10.0.0.1:26", files{"/etc/exim/exim.conf": "tls_on_connect_ports = 465 : 26"}, "smtp 127.0.0.1:25; smtp+tls 10.0.0.1:26"},
		"Dovecot": {"/usr/sbin/dovecot -F", "tcp/0.0.0.0:143 tcp/0.0.0.0:144 tcp/0.0.0.0:993 tcp/0.0.0.0:1995 tcp/0.0.0.0:24 tcp/0.0.0.0:4190", files{"/etc/dovecot/dovecot.conf": "!include conf.d/*\n!include_try local.conf",
			"/etc/dovecot/conf.d/a": "service pop3-login {\n inet_listener pop3s {\n port=1995\n }\n}\nservice imap-login {\n inet_listener lb {\n port = 144\n haproxy = yes\n }\n}"},
			"imap 127.0.0.1:143; imap+tls 127.0.0.1:993; pop3+tls 127.0.0.1:1995; sieve 127.0.0.1:4190"},

		"BIND":    {"/usr/sbin/named", "udp/10.0.0.1:53 udp/127.0.0.1:53 tcp/127.0.0.1:53 tcp/127.0.0.1:953", nil, "dns 127.0.0.1:53 localhost"},
		"dnsmasq": {"/usr/sbin/dnsmasq", "udp/0.0.0.0:53 tcp/0.0.0.0:53 udp/0.0.0.0:67", files{"/etc/dnsmasq.d/a": "no-hosts"}, "dns 127.0.0.1:53 version.bind"},

		"PostgreSQL without TCP":    {"/usr/bin/postgres", "/run/.s.PGSQL.5432", nil, "postgresql /run/.s.PGSQL.5432"},
		"MySQL":                     {"/usr/sbin/mysqld --port=3307", "tcp/[::]:3307 tcp/[::]:33060", nil, "mysql 127.0.0.1:3307"},
		"Galera while it joins":     {"/usr/sbin/mariadbd", "tcp/0.0.0.0:4567", nil, ""},
		"Redis with a cluster port": {"/usr/bin/redis-server *:7000 [cluster]", "tcp/0.0.0.0:17000 tcp/0.0.0.0:7000", nil, "redis 127.0.0.1:7000"},
		"memcached with logins":     {"/usr/bin/memcached -S", "tcp/0.0.0.0:11211", nil, ""},
	} {
		args := strings.Fields(tt.command)
		p := Running{Program: args[0], Args: args, Read: tt.files.read, Variable: func(string) string { return "" }}
		for text := range strings.FieldsSeq(tt.sockets) {
			s := Socket{Network: "unix", Path: text}
			if network, address, _ := strings.Cut(text, "/"); network != "" {
				s = Socket{Network: network, Address: netip.MustParseAddrPort(address)}
			}
			p.Sockets = append(p.Sockets, s)
		}
		row := OfProcess(args[0], path.Base(args[0]), func() []string { return args })
		if got := describe(row.Answer.Endpoints(p)); got != tt.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, tt.want)
		}
	}
}
