# Gives a port to each of the programs that the shared image lacks.
printf 'server:\n ip-address: 127.0.0.1@5302\n' >/etc/nsd/nsd.conf.d/lab.conf
echo 'port=5303' >/etc/dnsmasq.d/lab
printf 'server:\n  listen: 127.0.0.1@5304\n' >/etc/knot/knot.conf
printf '%s\n' 'MAIN_TLS_ENABLE = yes' 'MAIN_TLS_CERTIFICATE = /etc/lab.crt' 'MAIN_TLS_PRIVATEKEY = /etc/lab.key' \
  'daemon_smtp_ports = 25 : 2465' 'tls_on_connect_ports = 2465' >/etc/exim4/exim4.conf.localmacros
cat >/srv/app.py <<'END'
async def application(scope, receive, send):
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body"})
END
printf '%s\n' '[Service]' User=www-data WorkingDirectory=/srv 'ExecStart=/usr/bin/python3 -m uvicorn --lifespan off --port 8011 app:application' \
  '[Install]' WantedBy=multi-user.target >/etc/systemd/system/app.service
sed -i 's|<Service name="Catalina">|&<Connector port="8443" SSLEnabled="true"><SSLHostConfig><Certificate certificateFile="/etc/lab.crt" certificateKeyFile="/etc/lab.key"/></SSLHostConfig></Connector>|' /etc/tomcat10/server.xml
