package full

import (
	"fmt"
	"testing"
)

// losing returns a repack's change that renames a symbol of a library.
func losing(library, symbol string) string {
	return fmt.Sprintf(`LC_ALL=C sed -i 's/%s/%s_/g' $(find . -type f -name '%s')`, symbol, symbol[:len(symbol)-1], library)
}

// undisturbed returns a case in which a service keeps its processes, and is not said to run old code.
func undisturbed(c regression, unit string) regression {
	run := "systemctl show --property=InvocationID,MainPID " + unit
	c.want, c.good, c.units = undoneAndBlocked, repack{name: "logrotate"}, []string{unit}
	c.play = func(r *regressionRun) {
		r.everywhere(run + " >/root/run")
		r.offer(c.bad, c.good)
		r.update()
		r.judge()
		r.everywhere(run + " | diff /root/run -")
		if r.alone() {
			r.everywhere(`! grep -E '"(stale|stale_before|restarted|downtime)"' /var/lib/afloat/runs.json`)
		}
	}
	return c
}

func TestRegressionsNextStart(t *testing.T) {
	playRegressions(t,
		undisturbed(regression{
			name:     "lost-symbol",
			packages: []string{"memcached"},
			bad:      repack{"libevent-2.1-7", losing("libevent-2.1.so.*", "event_base_loop")},
			works:    "printf 'version\\r\\nquit\\r\\n' | busybox nc 127.0.0.1 11211 | grep VERSION",
			names:    []string{"memcached.service", "undefined symbol: event_base_loo"},
			hosts:    3,
		}, "memcached"),
		undisturbed(regression{
			name:     "exempt-plugin",
			packages: []string{"apache2"},
			setup:    "a2enmod -q http2; echo 'restarts: {never: [apache2]}' >>/etc/afloat/agent.yaml",
			bad:      repack{"libnghttp2-14", losing("libnghttp2.so.*", "nghttp2_session_server_new2")},
			works:    "curl -fsS http://127.0.0.1/",
			names:    []string{"apache2.service", "mod_http2.so"},
		}, "apache2"),
		undisturbed(regression{
			name:  "unrestarted-nginx",
			bad:   repack{"unzip", "mkdir -p etc/nginx/conf.d; echo 'no_such_directive on;' >etc/nginx/conf.d/unzip.conf"},
			works: "nginx -t && curl -fsS http://127.0.0.1:8000/",
			names: []string{"nginx.service", "no_such_directive"},
		}, "nginx"),
		undisturbed(regression{
			name:     "unrestarted-sshd",
			packages: []string{"openssh-server"},
			bad:      repack{"unzip", "mkdir -p etc/ssh/sshd_config.d; echo 'NoSuchOption yes' >etc/ssh/sshd_config.d/unzip.conf"},
			works:    "/usr/sbin/sshd -t",
			names:    []string{"ssh.service", "NoSuchOption"},
		}, "ssh"),
	)
}

const djangoService = `mkdir /srv/shop
cat >/srv/shop/shop.py <<'END'
import django.conf, django.core.wsgi, django.http, django.urls
django.conf.settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="test")
urlpatterns = [django.urls.path("", lambda request: django.http.HttpResponse("shop"))]
application = django.core.wsgi.get_wsgi_application()
END
printf '[Service]\nUser=www-data\nWorkingDirectory=/srv/shop\nExecStart=/usr/bin/gunicorn -b 127.0.0.1:8401 shop\n[Install]\nWantedBy=multi-user.target\n' >/etc/systemd/system/shop.service`

// TestRegressionsUnloaded updates a module that breaks its application only at the restart for a later update.
func TestRegressionsUnloaded(t *testing.T) {
	c := regression{
		name:     "module",
		packages: []string{"gunicorn", "python3-django"},
		setup:    djangoService,
		units:    []string{"shop"},
		bad:      repack{"python3-django", `echo 'import no_such_module' >>usr/lib/python3/dist-packages/django/core/wsgi.py`},
		works:    "curl -fsS http://127.0.0.1:8401/",
		want:     undoneAndBlocked,
		hosts:    2,
	}
	c.play = func(r *regressionRun) {
		r.offer(r.c.bad)
		r.update()
		r.wantEverywhere(r.c.bad)
		r.wantWorking()

		r.offer(r.c.good)
		r.update()
		r.wantExitCode(2)
		r.wantEverywhere(r.c.good)
		r.wantWorking()
		if kept := r.hostsWith(r.c.bad); len(kept) > 0 {
			r.Errorf("%v still have the bad %s", kept, r.c.bad.name)
		}
		for _, h := range r.Hosts() {
			if blocks := r.blocksOn(h); len(blocks) != 1 || blocks[0].Package != r.sourceOf(r.c.bad) || blocks[0].Verdict != "at-fault" {
				r.Errorf("the blocks of %s are %+v", h.Name, blocks)
			}
		}
		if !r.alone() {
			status, _ := r.try("status") // it fails while something needs attention
			r.Log(status)
			r.wantTexts("the fleet's status", status, "django")
		}
	}
	playRegressions(t, c)
}

// moduleService is an application that afloat does not know, behind nginx. A path fails once its module has lost a name.
const moduleService = remoteClients + `cat >/srv/shop.py <<'END'
import http.server, zlib, Cryptodome
class Shop(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(500 if self.path.startswith(open("/srv/fails").read().strip()) and not hasattr(Cryptodome, "version_info") else 200)
        self.end_headers()
http.server.HTTPServer(("127.0.0.1", 8401), Shop).serve_forever()
END
printf '[Service]\nUser=www-data\nExecStart=/usr/bin/python3 /srv/shop.py\n[Install]\nWantedBy=multi-user.target\n' >/etc/systemd/system/shop.service
echo 'server { listen 80; server_name shop.test; location / { proxy_pass http://127.0.0.1:8401; } }' >/etc/nginx/conf.d/shop.conf
`

// TestRegressionsLoaded updates a module together with a library that restarts its application.
func TestRegressionsLoaded(t *testing.T) {
	const cart = "remote curl -fsS http://shop.test/cart"
	site := regression{
		packages: []string{"python3-pycryptodome"},
		units:    []string{"shop", "nginx"},
		bad:      repack{"python3-pycryptodome", "echo 'del version_info' >>usr/lib/python3/dist-packages/Cryptodome/__init__.py"},
		works:    cart,
		want:     undoneAndBlocked,
		after:    "systemctl restart shop; sleep 5; " + cart,
	}
	backend, ownCheck, undo := site, site, site
	backend.name, backend.setup, backend.hosts = "backend-module", moduleService+"echo / >/srv/fails", 3
	ownCheck.name = "module-with-own-check"
	ownCheck.setup = moduleService + `echo /cart >/srv/fails
printf 'verify-within: 40s\nstandalone: {checks: [http: "http://127.0.0.1:8401/cart"]}\n' >>/etc/afloat/agent.yaml`
	undo.name, undo.setup, undo.want = "module-undone-by-hand", moduleService+"echo /cart >/srv/fails", missed
	undo.play = func(r *regressionRun) {
		r.offer(r.c.bad, r.c.good)
		r.update()
		r.wantKept()
		r.wantBroken()
		r.everywhere("afloat-agent undo " + r.c.bad.name)
		r.wantWorking()
	}
	playRegressions(t, backend, ownCheck, undo)
}
