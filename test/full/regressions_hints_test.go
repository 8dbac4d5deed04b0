package full

import (
	"testing"
	"time"
)

// brokenCart is a change after which the page /cart.php of phpSite fails.
var brokenCart = repack{"php8.2-fpm", `mkdir -p etc/php/8.2/fpm/conf.d; echo 'disable_functions = levenshtein' >etc/php/8.2/fpm/conf.d/99-fault.ini`}

const cartPage = `page cart 'echo levenshtein("a", "b");'
`

// brokenUnzip is a change after which unzip fails.
var brokenUnzip = repack{"unzip", `printf '#!/bin/sh\necho "error: invalid compressed data" >&2\nexit 2\n' | install /dev/stdin usr/bin/unzip`}

const zipJob = "cd /srv; echo 1 >orders; python3 -m zipfile -c upload.zip orders\n"

func TestRegressionsHints(t *testing.T) {
	const history = 15 * time.Second
	const cart = "remote curl -fsS 'http://shop.test/cart.php?token=secret'"
	playRegressions(t, regression{
		name:     "hint-nginx-rotated",
		packages: []string{"php-fpm", "logrotate"},
		setup:    remoteClients + phpSite + cartPage + `page old 'http_response_code(500);'`,
		units:    []string{"php8.2-fpm", "nginx"},
		clients:  cart + "; remote curl http://shop.test/ http://shop.test/old.php\n[ $(($(date +%s) % 20)) != 0 ] || logrotate -f /etc/logrotate.d/nginx",
		history:  history,
		bad:      brokenCart,
		works:    cart,
		want:     namedByHint,
		names:    []string{"/cart.php"},
		after:    "! grep -e secret -e old.php /var/mail/all /var/lib/afloat/runs.json",
		hosts:    4,
	}, regression{
		name:     "hint-apache",
		packages: []string{"apache2", "php-fpm"},
		setup: remoteClients + `echo '<?php echo levenshtein("a", "b");' >/var/www/html/cart.php
a2enmod -q proxy_fcgi
a2enconf -q php8.2-fpm`,
		units:   []string{"php8.2-fpm", "apache2"},
		clients: cart,
		history: history,
		bad:     brokenCart,
		works:   cart,
		want:    namedByHint,
		names:   []string{"/cart.php", "undefined function levenshtein"},
		after:   "afloat-agent status | grep cart.php; grep 'afloat-agent undo' /etc/motd.d/afloat; ! grep -e cart /etc/motd.d/afloat",
	}, regression{
		name:     "hint-ssh-keys",
		packages: []string{"openssh-server"},
		setup: remoteClients + `useradd -m -p '*' carol
ssh-keygen -q -t ed25519 -N '' -f /root/key
install -D /root/key.pub /home/carol/.ssh/authorized_keys
printf '#!/bin/sh\nremote ssh -o BatchMode=yes -o StrictHostKeyChecking=no -o KexAlgorithms=curve25519-sha256 -i /root/key carol@shop.test true\n' | install /dev/stdin /usr/local/bin/carol`,
		units:   []string{"ssh"},
		clients: "carol; sleep 3",
		history: history,
		bad:     repack{"openssh-server", `echo 'AuthorizedKeysFile none' >etc/ssh/sshd_config.d/fault.conf`},
		works:   "carol",
		want:    namedByHint,
		names:   []string{"SSH logins"},
		after:   "! grep carol /var/mail/all",
	}, regression{
		name:     "hint-postfix-sasl",
		packages: []string{"postfix", "dovecot-imapd"},
		setup: mailUsers + `printf 'service auth {\n unix_listener /var/spool/postfix/private/auth {\n mode = 0666\n }\n}\n' >>/etc/dovecot/local.conf
postconf -e inet_interfaces=all smtpd_sasl_auth_enable=yes smtpd_sasl_type=dovecot smtpd_sasl_path=private/auth default_transport=discard
systemctl start postfix@-
printf '#!/bin/sh\necho | remote curl -fsS -m 25 -u alice:secret --mail-from a@shop.test --mail-rcpt b@example.org -T - smtp://shop.test\n' | install /dev/stdin /usr/local/bin/submit`,
		units:   []string{"dovecot", "postfix"},
		clients: "submit; sleep 1",
		history: history,
		bad:     repack{"dovecot-core", `mkdir -p etc/dovecot/conf.d; printf 'passdb {\n driver = static\n args = password=other\n result_failure = return-fail\n}\n' >etc/dovecot/conf.d/99-fault.conf`},
		works:   "submit",
		want:    namedByHint,
		names:   []string{"SMTP logins"},
		after:   "journalctl -q -u postfix@- | tail -n 30 | tee /dev/stderr | grep -q 'authentication failed.*=alice$'",
	}, regression{
		name:     "hint-job",
		packages: []string{"unzip", "python3-django"},
		setup:    zipJob + timerJob("import", "#!/bin/sh\nunzip -qo /srv/upload.zip -d /srv/unpacked") + timerJob("flaky", "#!/bin/sh\nunzip -v && rm /srv/turn || { touch /srv/turn; exit 1; }"),
		units:    []string{"import.timer", "flaky.timer"},
		history:  25 * time.Second,
		bad:      brokenUnzip,
		works:    "import",
		want:     namedByHint,
		names:    []string{"import.service"},
		play:     findJobInLaterRun,
	}, regression{
		name:      "hint-daemon",
		packages:  []string{"php-fpm"},
		setup:     remoteClients + phpSite + cartPage + timerJob("import", "#!/bin/sh\ncurl -fsS http://shop.test/cart.php"),
		units:     []string{"php8.2-fpm", "nginx", "import.timer"},
		clients:   cart,
		history:   history,
		bad:       brokenCart,
		works:     cart,
		want:      namedByHint,
		watch:     20 * time.Second,
		hosts:     2,
		fleetOnly: true,
		play:      findHintsInSandbox,
	})
}

// findJobInLaterRun makes a run without a watch, and another once the job has failed. The undo then ends the hint.
func findJobInLaterRun(r *regressionRun) {
	r.offer(r.c.bad, r.c.good)
	r.c.watch = 0
	r.update()
	r.pause(15 * time.Second)
	r.update()
	r.judge()
	if len(r.result.hints) != 1 {
		r.Errorf("the hints are %+v, want none for the job that varied", r.result.hints)
	}
	r.everywhere("afloat-agent undo unzip; if afloat-agent status | grep import.service; then exit 1; fi; ! grep -s import /etc/motd.d/afloat")
	r.wantWorking()
}

// findHintsInSandbox shows that the daemon reads logs and jobs also after the soak, and ends the hints after a repair.
func findHintsInSandbox(r *regressionRun) {
	r.offer(r.c.bad)
	r.update()
	await := func(script string) {
		r.everywhere("for _ in $(seq 30); do afloat-agent status >/root/status; if " + script + "; then exit; fi; sleep 4; done; cat /root/status; exit 1")
	}
	await("grep cart.php /root/status && grep import.service /root/status")
	r.everywhere("rm /etc/php/8.2/fpm/conf.d/99-fault.ini; systemctl restart php8.2-fpm")
	await("! grep -q ^hint /root/status")
}
