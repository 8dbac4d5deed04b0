# Gives each service of the back image a port of its own, and something to serve.
timeout 60 systemctl is-system-running --wait || true
systemctl stop unbound nsd dnsmasq knot dnsdist
printf 'server:\n port: 5301\n' >/etc/unbound/unbound.conf.d/lab.conf
printf 'server:\n ip-address: 127.0.0.1@5302\n' >/etc/nsd/nsd.conf.d/lab.conf
echo 'port=5303' >/etc/dnsmasq.d/lab
printf 'server:\n  listen: 127.0.0.1@5304\n' >/etc/knot/knot.conf
printf 'setLocal("127.0.0.1:5305")\nsetSecurityPollSuffix("")\naddAction(AllRule(), RCodeAction(DNSRCode.REFUSED))\n' >/etc/dnsdist/dnsdist.conf
mkdir /etc/systemd/system/chrony.service.d # a container cannot set the clock
printf '[Unit]\nConditionCapability=\n' >/etc/systemd/system/chrony.service.d/lab.conf
echo 'DAEMON_OPTS=-x' >/etc/default/chrony
systemctl daemon-reload
echo 'allow 127.0.0.1' >/etc/chrony/conf.d/lab.conf
printf '[lab]\npath = /srv\n' >/etc/rsyncd.conf
echo 'Socket inet:8891@127.0.0.1' >>/etc/opendkim.conf
sed -i '/^Socket.*local:/d' /etc/opendkim.conf
printf '[DEFAULT]\nbackend = polling\n[sshd]\nenabled = false\n' >/etc/fail2ban/jail.d/lab.local
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=lab -keyout /etc/lab.key -out /etc/lab.crt 2>/dev/null
printf 'foreground = yes\n[web]\nclient = yes\naccept = 127.0.0.1:8444\nconnect = 127.0.0.1:8443\n[tls]\naccept = 8443\nconnect = 8000\ncert = /etc/lab.crt\nkey = /etc/lab.key\n' >/etc/stunnel/lab.conf
printf 'dev null\nproto tcp-server\nport 1194\ntls-server\ndh none\nca /etc/lab.crt\ncert /etc/lab.crt\nkey /etc/lab.key\n' >/etc/openvpn/server/lab.conf
postconf myhostname=mail.example.org
systemctl reset-failed
systemctl enable --quiet openvpn-server@lab stunnel@lab rsync
systemctl restart unbound nsd dnsmasq knot dnsdist chrony rsync opendkim fail2ban openvpn-server@lab stunnel@lab postfix@-

# firewalld comes last, because its default zone would cut the lab off.
mkdir -p /etc/firewalld/zones
echo '<zone target="ACCEPT"/>' >/etc/firewalld/zones/public.xml
dpkg -i /root/firewalld.deb >/dev/null
systemctl start firewalld
firewall-cmd --quiet --zone=drop --add-source=192.0.2.1
