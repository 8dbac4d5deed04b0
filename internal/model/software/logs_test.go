package software

import (
	"path"
	"reflect"
	"testing"
)

func TestLogs(t *testing.T) {
	const apacheCombined = `%h %l %u %t "%r" %>s %O "%{Referer}i" "%{User-Agent}i"`
	for name, c := range map[string]struct {
		program string
		args    []string
		files   map[string]string
		want    []Log
	}{
		"nginx": {"/usr/sbin/nginx", nil, map[string]string{"/etc/nginx/nginx.conf": `error_log /l/error; http {
			log_format own escape=json '"$request" ' '$status "$host"'; access_log /l/all;
			server { server_name a.test; } server { server_name b.test; limit_req zone=z; location /x { access_log syslog:server=x; } }
			server { server_name c.test; access_log /l/c own buffer=32k; access_log /l/$host; access_log /dev/stdout; }
			server { server_name d.test; access_log off; } }`}, []Log{
			{Format: NginxAccess, File: "/l/all", Layout: nginxCombined, Sites: []string{"a.test", "b.test"}, Refusals: []int{503}},
			{Format: NginxAccess, File: "/l/c", Layout: `"$request" $status "$host"`, Sites: []string{"c.test"}},
			{Format: SiteErrors, File: "/l/error"}}},
		"Apache": {"/usr/sbin/apache2", nil, map[string]string{"/etc/apache2/apache2.conf": `ServerRoot /root
			ErrorLog ${LOGS}/error
			LogFormat "%h %l %u %t \"%r\" %>s %O \"%{Referer}i\" \"%{User-Agent}i\"" combined
			CustomLog logs/other "%v %r %s"
			<VirtualHost *:80>
			ServerName a.test:80
			CustomLog ${LOGS}/a combined
			CustomLog "|/bin/rotatelogs /l/x" combined
			CustomLog ${UNSET}/a combined
			</VirtualHost>
			<VirtualHost *:80>
			</VirtualHost>`}, []Log{
			{Format: ApacheAccess, File: "/l/a", Layout: apacheCombined, Sites: []string{"a.test"}},
			{Format: SiteErrors, File: "/l/error"},
			{Format: ApacheAccess, File: "/root/logs/other", Layout: "%v %r %s", Sites: []string{""}}}},
		"RHEL's site with TLS": {"/usr/sbin/httpd", nil, map[string]string{"/etc/httpd/conf/httpd.conf": `ServerRoot /root
			LogFormat "%v %r" short
			CustomLog logs/other short
			<VirtualHost _default_:443>
			TransferLog logs/ssl
			</VirtualHost>
			<VirtualHost *:81>
			LogFormat "%r %s"
			TransferLog logs/own
			</VirtualHost>`}, []Log{
			{Format: ApacheAccess, File: "/root/logs/ssl", Layout: `%h %l %u %t "%r" %>s %b`, Sites: []string{""}},
			{Format: ApacheAccess, File: "/root/logs/own", Layout: "%r %s", Sites: []string{""}}}},
		"lighttpd": {"/usr/sbin/lighttpd", nil, map[string]string{"/etc/lighttpd/conf-enabled/*.conf": `accesslog.filename = "/l/a"`},
			[]Log{{Format: ApacheAccess, File: "/l/a", Layout: lighttpdLayout, Sites: []string{""}}}},
		"php-fpm": {"/usr/sbin/php-fpm8.2", []string{"php-fpm:", "master", "process", "(/etc/fpm.conf)"},
			map[string]string{"/etc/fpm.conf": ";error_log = /l/no\nerror_log = /l/fpm\n"}, []Log{{Format: SiteErrors, File: "/l/fpm"}}},
		"sshd":            {"/usr/sbin/sshd", nil, nil, []Log{{Format: SSHLogins, Identifiers: []string{"sshd", "sshd-session"}}}},
		"Dovecot":         {"/usr/sbin/dovecot", nil, map[string]string{"/etc/dovecot/dovecot.conf": "log_path = syslog"}, []Log{{Format: DovecotLogins}}},
		"Dovecot's files": {"/usr/sbin/dovecot", nil, map[string]string{"/etc/dovecot/dovecot.conf": "log_path = /l/d"}, []Log{{Format: DovecotLogins, File: "/l/d"}, {Format: LoginErrors, File: "/l/d"}}},
		"Postfix":         {"/usr/lib/postfix/sbin/master", nil, nil, []Log{{Format: PostfixLogins}}},
		"Exim":            {"/usr/sbin/exim4", nil, nil, []Log{{Format: EximLogins, File: "/var/log/exim4/mainlog"}, {Format: LoginErrors, File: "/var/log/exim4/mainlog"}}},
	} {
		p := Running{Program: c.program, Args: c.args, Variable: func(name string) string { return map[string]string{"LOGS": "/l"}[name] }}
		p.Read = func(file string) ([]string, bool) {
			text, found := c.files[file]
			return []string{text}, found
		}
		if got := LogFinder()(path.Base(c.program)).Find(p); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s:\n got %+v\nwant %+v", name, got, c.want)
		}
	}
}
