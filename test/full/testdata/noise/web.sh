# Follows install.sh, and adds the services and hooks of a busy web server.

# No update concerns the ledger.
service ledger 'busybox httpd -f -p 127.0.0.1:8200 -h /usr/share/common-licenses'

# The mailer exits with 0 when a deployment tells it to.
cat >/usr/local/bin/mailer <<'END'
#!/bin/sh
[ ! -s /etc/mailer.conf ] || { echo 'invalid /etc/mailer.conf' >&2; exit 1; }
exec perl -e '$SIG{USR1} = sub { exit 0 }; sleep'
END
chmod 755 /usr/local/bin/mailer
service mailer /usr/local/bin/mailer Restart=always

# The workers exit without their database.
service worker-after 'redis-cli -e -p 6380 blpop jobs 0' Restart=always After=store.service
service worker-requires 'redis-cli -e -p 6380 blpop jobs 0' Restart=always 'After=store.service\nRequires=store.service'

printf '[program:shop]\ncommand=busybox httpd -f -p 127.0.0.1:8101 -h /usr/share/common-licenses\n' >/etc/supervisor/conf.d/shop.conf
systemctl enable --quiet --no-reload supervisor

# An update of libcipher restarts these.
for unit in nginx api mailer supervisor; do
  mkdir -p /etc/systemd/system/$unit.service.d
  printf '[Service]\nEnvironment=LD_PRELOAD=/usr/lib/libcipher.so\n' >/etc/systemd/system/$unit.service.d/library.conf
done

mkdir /srv/share
echo 'tmpfs /srv/share tmpfs noauto 0 0' >>/etc/fstab

cat >/etc/logrotate-site.conf <<'END'
/var/log/nginx/*.log {
  rotate 2
  create
  sharedscripts
  postrotate
    systemctl kill --kill-whom=main --signal=USR1 nginx || true
    systemctl try-restart mailer
  endscript
}
END

cat >/etc/apt/apt.conf.d/80site <<'END'
DPkg::Pre-Install-Pkgs {"cat >/dev/null; moment hook; test ! -e /run/noise/pool-busy";};
DPkg::Post-Invoke {"moment installed; test ! -e /run/noise/leftover-hook";};
END
