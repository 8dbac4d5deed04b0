# Follows the noise suite's set-up, and adds what a careless check would trip: rate limits, fail2ban and a locked account.
# sshd's penalties are on by default since OpenSSH 9.8.
sshd -T | grep -q '^persourcepenalties .*noauth:1 '

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=shop.test -keyout /etc/shop.pem -out /etc/shop.pem 2>/dev/null
cat >/etc/nginx/conf.d/shop.conf <<'END'
limit_req_zone $binary_remote_addr zone=pages:1m rate=2r/s;
limit_req_zone $binary_remote_addr zone=logins:1m rate=1r/m;
server {
  listen 80;
  listen 443 ssl;
  server_name shop.test;
  ssl_certificate /etc/shop.pem;
  ssl_certificate_key /etc/shop.pem;
  limit_req zone=pages burst=3 nodelay;
  location = / { proxy_pass http://127.0.0.1:8101/GPL; }
  location = /api { proxy_pass http://127.0.0.1:8100/cgi-bin/health; }
  location = /ledger { proxy_pass http://127.0.0.1:8200/GPL; }
}
server {
  listen 80;
  server_name login.test;
  limit_req zone=logins burst=2 nodelay;
  root /usr/share/common-licenses;
  index GPL;
}
END

# By default, fail2ban ignores the host's own addresses.
cat >/etc/fail2ban/jail.d/lab.local <<'END'
[DEFAULT]
ignoreself = false
usedns = no
[sshd]
enabled = true
mode = aggressive
[nginx-limit-req]
enabled = true
backend = polling
[nginx-bad-request]
enabled = true
backend = polling
END

# Both administrators have a key. Three wrong passwords lock one of them.
ssh-keygen -q -t ed25519 -N '' -f /root/key
for user in admin locked; do
  useradd -m -G sudo -s /bin/bash -p "$(openssl passwd -5 secret)" $user
  install -D /root/key.pub /home/$user/.ssh/authorized_keys
done
printf 'deny = 3\nunlock_time = 0\nnodelay\n' >/etc/security/faillock.conf
printf 'auth %s\n' 'required pam_faillock.so preauth' 'sufficient pam_unix.so nodelay' '[default=die] pam_faillock.so authfail' >/etc/pam.d/common-auth
echo 'account required pam_faillock.so' >>/etc/pam.d/common-account
log_in() { echo "$2" | setpriv --reuid=nobody --regid=nogroup --clear-groups su -c true "$1"; }
for _ in 1 2 3; do log_in locked wrong || true; done
log_in admin secret
if log_in locked secret; then exit 1; fi

cat >/root/clients <<'END'
while sleep 2; do
  remote curl -k http://shop.test/ http://shop.test/ledger https://shop.test/api
  [ $((n += 1)) -lt 5 ] || { n=0; remote ssh -o BatchMode=yes -o StrictHostKeyChecking=no -i /root/key admin@shop.test true; }
done
END
systemctl restart ssh fail2ban
systemd-run --quiet --unit=clients -p StandardOutput=null -p StandardError=null sh /root/clients
