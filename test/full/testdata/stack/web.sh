# Makes a host a web server: nginx in front of PHP, and of Django under gunicorn, which counts visits in Redis.
systemctl disable --quiet --now postgresql postgresql@15-main

mkdir -p /srv/shop
echo '<?php echo hash("sha256", gethostname());' >/srv/shop/index.php
cat >/srv/shop/shop.py <<'END'
import socket

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path

settings.configure(ALLOWED_HOSTS=["*"], ROOT_URLCONF=__name__, SECRET_KEY="lab")


def front(request):
    with socket.create_connection(("127.0.0.1", 6379)) as redis:
        redis.sendall(b"INCR visits\r\n")
        reply = redis.recv(64)
    return HttpResponse(reply, status=200 if reply.startswith(b":") else 500)


urlpatterns = [path("", front)]
application = get_wsgi_application()
END
cat >/etc/systemd/system/shop.service <<'END'
[Service]
Type=notify
User=www-data
WorkingDirectory=/srv/shop
ExecStart=/usr/bin/gunicorn --preload --bind 127.0.0.1:8100 shop

[Install]
WantedBy=multi-user.target
END
cat >/etc/nginx/sites-available/default <<'END'
server {
  listen 8000 default_server;
  access_log off;
  root /srv/shop;
  location / { proxy_pass http://127.0.0.1:8100; }
  location = /index.php { include fastcgi.conf; fastcgi_pass unix:/run/php/php8.2-fpm.sock; }
  location = /healthz { return 200 'ok\n'; }
}
END
systemctl enable --quiet --now shop
systemctl restart nginx
curl -fsS http://127.0.0.1:8000/ http://127.0.0.1:8000/index.php
