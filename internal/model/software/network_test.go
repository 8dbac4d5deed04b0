package software

import (
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
)

type files map[string]string

func (all files) read(pattern string) (texts []string, ok bool) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if matches, _ := path.Match(pattern, name); matches {
			texts = append(texts, all[name])
		}
	}
	return texts, len(texts) > 0 || strings.Contains(pattern, "*")
}

func TestForwards(t *testing.T) {
	const (
		nginx, nginxConf     = "/usr/sbin/nginx -g daemon on;", "/etc/nginx/nginx.conf"
		haproxy, haproxyConf = "/usr/sbin/haproxy -Ws -f /etc/haproxy/haproxy.cfg", "/etc/haproxy/haproxy.cfg"
		http                 = "include /etc/nginx/modules-enabled/*.conf;\nevents {}\nhttp { include missing; upstream stream { server a; } log_format x '} ${host}'; set $a ${b}; }\n"
		defaults             = "global\n\tdaemon\ndefaults\n\tmode http\n"
	)
	for name, tt := range map[string]struct {
		command string
		files   files
		want    bool
	}{
		"nginx with HTTP":        {nginx, files{nginxConf: http + "# stream {\n"}, false},
		"a stream block":         {nginx, files{nginxConf: http + "stream{ server { listen 2380; } }"}, true},
		"an included stream":     {nginx, files{nginxConf: http + `include "tcp/*";`, "/etc/nginx/tcp/a": "stream # for etcd\n{}"}, true},
		"only the stream module": {nginx, files{nginxConf: http, "/etc/nginx/modules-enabled/a.conf": "load_module modules/ngx_stream_module.so;"}, false},
		"another file":           {nginx + " -c /srv/n.conf", files{nginxConf: http, "/srv/n.conf": "stream {}"}, true},
		"another HTTP file":      {nginx + " -c /srv/n.conf", files{"/srv/n.conf": http}, false},
		"an unreadable file":     {nginx, nil, true},
		"a local build":          {"/opt/nginx/sbin/nginx", files{nginxConf: http}, true},
		"a loop of includes":     {nginx, files{nginxConf: "include nginx.conf;"}, true},

		"HAProxy with HTTP":      {haproxy, files{haproxyConf: defaults + "frontend web\n\tbind :80 # mode tcp\nbackend app\n"}, false},
		"a TCP frontend":         {haproxy, files{haproxyConf: defaults + "listen db\n\tmode tcp\nbackend app\n"}, true},
		"no mode":                {haproxy, files{haproxyConf: "frontend db\n\tbind :5432\n"}, true},
		"later defaults":         {haproxy, files{haproxyConf: defaults + "frontend web\ndefaults\n\tmaxconn 5\nlisten db\n"}, true},
		"named defaults":         {haproxy, files{haproxyConf: "defaults plain\n" + defaults + "frontend db from plain\n"}, true},
		"its own mode":           {haproxy, files{haproxyConf: "defaults\n\tmode tcp\nfrontend web\n\tmode http\n"}, false},
		"a directory":            {haproxy + " -f /etc/haproxy/conf.d", files{haproxyConf: defaults, "/etc/haproxy/conf.d/db.cfg": "listen db\n\tmode tcp\n"}, true},
		"an empty directory":     {haproxy + " -f /etc/haproxy/conf.d", files{haproxyConf: defaults}, false},
		"a file that is missing": {haproxy, nil, true},

		"a backup over SSH":   {"/usr/bin/ssh backup rsync --server", nil, false},
		"a local forward":     {"/usr/bin/ssh -N -L 7001:localhost:7000 peer", nil, true},
		"a forward by option": {"/usr/bin/ssh -o LocalForward=7001:localhost:7000 peer", nil, true},
		"a remote forward":    {"/usr/bin/ssh -NR 2380:localhost:2380 peer", nil, true},
		"a tunnel":            {"/usr/bin/stunnel4", nil, true},
	} {
		args := strings.Fields(tt.command)
		if got := NetworkOf(path.Base(args[0])).Forwards(Running{Program: args[0], Args: args, Read: tt.files.read}); got != tt.want {
			t.Errorf("%s: forwards: %v, want %v", name, got, tt.want)
		}
	}
}
