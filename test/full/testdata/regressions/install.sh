# Installs the agent. What the host's programs pass to sendmail goes to /var/mail/all, whichever mail server it has.
timeout 60 systemctl is-system-running --wait >/dev/null || true
dpkg -i /lab/afloat-agent.deb
dpkg-divert --quiet --rename /usr/sbin/sendmail
install -m 666 /dev/null /var/mail/all
printf '#!/bin/sh\ncat >>/var/mail/all\n' >/usr/sbin/sendmail
chmod 755 /usr/sbin/sendmail
: >/var/log/dpkg.log
