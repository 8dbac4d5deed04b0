# Each user's session fails during the update, as one does that runs out of memory or time.
offer cron
while_installed <<END
for user in $users; do systemd-run --scope --unit session-\$user --uid \$user -p RuntimeMaxSec=100ms sleep 9 & done; sleep 999
END
stays
systemctl is-failed session-plain.scope
