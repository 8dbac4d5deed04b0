# Installs what all hosts of the noise suite have: the agent, and a way to announce moments to the test.
dpkg -i /lab/afloat-agent.deb
systemctl disable --quiet --no-reload --now redis-server supervisor logrotate.timer

# "moment NAME" returns once the disturbances that are planned for that moment have begun.
cat >/usr/bin/moment <<'END'
#!/bin/sh
[ ! -e /run/noise/url ] || busybox wget -q -O /dev/null "$(cat /run/noise/url)/$1"
END

# The API is healthy while all its databases answer.
mkdir -p /srv/api/cgi-bin
cat >/srv/api/cgi-bin/health <<'END'
#!/bin/sh
while read -r address port; do
  printf 'PING\r\nQUIT\r\n' | busybox nc -w 3 "$address" "$port" | grep -q PONG || exec printf 'Status: 503 No database\r\n\r\n'
done </etc/databases
printf 'Content-Type: text/plain\r\n\r\nok\n'
END
chmod 755 /usr/bin/moment /srv/api/cgi-bin/health

# service NAME COMMAND [SETTING [DEPENDENCY]]
service() {
  printf '[Unit]\n%b\n[Service]\nExecStart=%s\n%b\n[Install]\nWantedBy=multi-user.target\n' "${4:-}" "$2" "${3:-}" >"/etc/systemd/system/$1.service"
  systemctl enable --quiet --no-reload "$1"
}
service api 'busybox httpd -f -p 127.0.0.1:8100 -h /srv/api'
