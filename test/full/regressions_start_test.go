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
