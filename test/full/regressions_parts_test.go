package full

import "fmt"

// Parts of the scripts of the regressions suite's cases.

// remoteClients is set-up for clients that are not on the host. "remote COMMAND" runs in another network namespace.
// That has the addresses 198.51.100.2 to .5, and knows the host as shop.test.
const remoteClients = `touch /run/remote
unshare --net=/run/remote true
printf '#!/bin/sh\nexec nsenter --net=/run/remote "$@"\n' | install /dev/stdin /usr/local/bin/remote
ip link add uplink type veth peer name client netns /run/remote
ip address add 198.51.100.1/24 dev uplink
ip link set uplink up
remote sh -ec 'for n in 2 3 4 5; do ip address add 198.51.100.$n/24 dev client; done; ip link set client up'
echo '198.51.100.1 shop.test' >>/etc/hosts
`

// phpSite is set-up for a site of nginx and php-fpm in /srv/shop. "page NAME CODE" adds a page.
const phpSite = `mkdir -p /srv/shop
page() { printf '<?php %s\n' "$2" >"/srv/shop/$1.php"; }
page index 'echo "shop";'
cat >/etc/nginx/conf.d/shop.conf <<'END'
server {
  listen 80;
  server_name shop.test;
  root /srv/shop;
  index index.php;
  location ~ \.php$ { include snippets/fastcgi-php.conf; fastcgi_pass unix:/run/php/php8.2-fpm.sock; }
}
END
`

// timerJob returns set-up for NAME.timer, whose job runs a script every 10 seconds.
func timerJob(name, script string) string {
	return fmt.Sprintf(`install /dev/stdin /usr/local/bin/%[1]s <<'END'
%[2]s
END
printf '[Service]\nType=oneshot\nExecStart=/usr/local/bin/%[1]s\n' >/etc/systemd/system/%[1]s.service
printf '[Timer]\nOnCalendar=*:*:0/10\nAccuracySec=1\n[Install]\nWantedBy=timers.target\n' >/etc/systemd/system/%[1]s.timer
`, name, script)
}

// patchBytes returns a change that replaces a text in a binary file with one that is no longer. Both are Perl's literals.
func patchBytes(file, old, replacement string) string {
	return fmt.Sprintf(`perl -0777 -pi -e '($old, $new) = ("%s", "%s"); s/\Q$old/pack "a" . length $old, $new/ge or die "no such text\n"' %s`, old, replacement, file)
}

// crashIn returns a change after which a function of a shared library writes to address 0.
func crashIn(library, function string) string {
	return fmt.Sprintf(`address=$(nm -D --defined-only --without-symbol-versions %[1]s | awk '$3 == "%[2]s" {print $1}')
printf '\306\004\045\0\0\0\0\0' | dd of=%[1]s bs=1 seek=$((0x${address:?})) conv=notrunc status=none`, library, function)
}
