package full

import (
	"testing"
	"time"
)

const (
	// administrators are ops, who logs in with a key, and locked, whom pam_faillock has locked out.
	administrators = `for user in ops locked; do useradd -m -G sudo -s /bin/sh -p '*' $user; done
echo 'Defaults:ops !authenticate
Defaults mail_always' >/etc/sudoers.d/lab
ssh-keygen -qt ed25519 -N '' -f /root/key
install -D -m 644 /root/key.pub /home/ops/.ssh/authorized_keys
sed -i '1i account required pam_faillock.so' /etc/pam.d/sshd /etc/pam.d/login /etc/pam.d/sudo
echo 'dir = /var/lib/faillock' >>/etc/security/faillock.conf
mkdir /var/lib/faillock
head -c 192 /dev/urandom | tee /root/failures >/var/lib/faillock/locked
`
	// strictFail2ban bans any address after two connections without a login, also the host's own.
	strictFail2ban = `printf '[sshd]\nenabled = true\nbackend = systemd\njournalmatch = _COMM=sshd + _COMM=sshd-session
mode = aggressive\nignoreself = false\nmaxretry = 2\nbanaction = dummy\n' >/etc/fail2ban/jail.local
`
	logsIn = "ssh -i /root/key -o BatchMode=yes -o StrictHostKeyChecking=no -o ConnectTimeout=10 ops@127.0.0.1 sudo -n true"
	// leftNoTrace: the checks have changed no account, opened no session, sent no mail, and left no failed unit.
	leftNoTrace = `cmp /root/failures /var/lib/faillock/locked
if journalctl -q | grep -v useradd | grep -w locked || grep 'COMMAND=list' /var/mail/all || systemctl --failed --plain --no-legend | grep ssh; then exit 1; fi
`
	// neverBanned also shows that fail2ban has seen the checks.
	neverBanned = `fail2ban-client status sshd | tee /dev/stderr >/root/status
grep -q 'Total failed:.[1-9]' /root/status
grep -q 'Total banned:.0' /root/status
if journalctl -q | grep 'drop connection.*127\.0\.0\.1\]:[0-9]* on.*penalty'; then exit 1; fi
`
	// suspectedFirst: the search has not needed to undo the good update.
	suspectedFirst = `if grep 'upgrade zlib1g:[^ ]* [^ ]*+lab1 ' /var/log/dpkg.log; then exit 1; fi`
	pamModules     = "lib/x86_64-linux-gnu/security"
)

// whileIdle plays a case whose sshd has not been started by its socket.
func whileIdle(r *regressionRun) {
	r.offer(r.c.bad, r.c.good)
	r.everywhere("systemctl stop ssh.service; systemctl is-active ssh.socket")
	r.update()
	r.everywhere("systemctl is-active ssh.socket")
	r.judge()
}

func TestRegressionsWayIn(t *testing.T) {
	brokenLibrary := repack{"libwrap0", `find . -type f -name '*.so*' -exec truncate -s 0 {} +`}
	cases := []regression{
		{name: "pam-refuses", hosts: 3, names: []string{"PAM's account stage refuses root"},
			after: `journalctl -q -u ssh | grep 'closed by 127\.[1-9].*preauth'`, // in a fleet, from the daemon's sandbox
			bad:   repack{"libpam-modules", "cp " + pamModules + "/pam_deny.so " + pamModules + "/pam_unix.so"}},
		{name: "pam-session-module", names: []string{"pam_limits.so"}, bad: repack{"libpam-modules", ": >" + pamModules + "/pam_limits.so"}},
		{name: "sudo-rules", names: []string{"sudo refuses an administrator"}, bad: repack{"sudo", "sed -i /^%sudo/d etc/sudoers"}},
		{name: "sshd-idle-ubuntu", bad: brokenLibrary, setup: "systemctl add-requires ssh.service ssh.socket", units: []string{"ssh.socket"}, play: whileIdle},
		// The configuration test passes, and the service's start limit closes the socket.
		{name: "sshd-idle-debian", units: []string{"ssh.socket"}, play: whileIdle,
			bad: repack{"openssh-server", `sed -i 's/^ExecStart=.*/& -o Mistake=yes/; /^RestartPrevent/d' lib/systemd/system/ssh.service`}},
		{name: "sshd-per-connection", bad: brokenLibrary, units: []string{"ssh.socket"}, names: []string{"libwrap.so.0"}, after: suspectedFirst,
			setup: `mkdir -p /run/sshd /etc/systemd/system/ssh.socket.d
printf '[Socket]\nAccept=yes\n' >/etc/systemd/system/ssh.socket.d/accept.conf
printf '[Service]\nExecStart=/usr/sbin/sshd -i\nSuccessExitStatus=255\nStandardInput=socket\n' >/etc/systemd/system/ssh@.service`},
		// OpenSSH 10 penalises the source of a crash for 90 seconds.
		{name: "sshd-crashes", debian: "13", setup: strictFail2ban, units: []string{"ssh", "fail2ban"}, after: neverBanned, names: []string{"SSH on port 22"},
			bad: repack{"openssh-server", `printf '#!/bin/sh\nkill -SEGV $$\n' >usr/lib/openssh/sshd-auth`}},

		// The package's script restarts the socket, which systemd refuses to open beside its running service.
		{name: "sshd-socket-in-use", want: allKept, bad: repack{name: "openssh-server"}, units: []string{"ssh.socket"}},
		// The check's own request makes sshd hit its start limit before the update.
		{name: "sshd-idle-misconfigured", want: allKept, units: []string{"ssh.socket"}, play: func(r *regressionRun) {
			r.offer(r.c.good)
			r.everywhere("systemctl stop ssh.service; echo 'Mistake yes' >/etc/ssh/sshd_config.d/lab.conf")
			r.update()
			r.everywhere(`journalctl -q -u ssh.socket | grep limit-hit; systemctl is-active ssh.socket
rm /etc/ssh/sshd_config.d/lab.conf` + "\n" + leftNoTrace)
			r.judge()
		}},
		// During the watch, the administrator locks everyone out, and a user occupies all of MaxStartups.
		{name: "way-in-disturbed", want: allKept, watch: 100 * time.Second, bad: repack{name: "libpam-modules"},
			setup: strictFail2ban + "echo 'ignoreip = 10.0.2.15' >>/etc/fail2ban/jail.local; echo 'MaxStartups 2' >/etc/ssh/sshd_config.d/lab.conf", units: []string{"ssh", "fail2ban"}, after: neverBanned,
			names: []string{"SSH on port 22", "PAM for SSH logins", "PAM for console logins", "sudo"},
			play: func(r *regressionRun) {
				r.offer(r.c.bad, r.c.good)
				r.everywhere(`systemd-run -q --unit=disturb sh -ec 'until grep -q "installed libpam-modules:.*+lab1" /var/log/dpkg.log; do sleep 1; done
sleep 20; usermod -e 1 ops; touch /etc/nologin; sed -i /^%sudo/s/^/#/ /etc/sudoers
for i in 1 2 3; do sleep 115 | setpriv --reuid=nobody busybox nc 10.0.2.15 22 & done; sleep 1000'`)
				r.update()
				r.everywhere(`journalctl -q -u ssh | grep -i MaxStartups; systemctl stop disturb
usermod -e '' ops; rm /etc/nologin; sed -i 's/^#%sudo/%sudo/' /etc/sudoers`)
				r.judge()
			}},
	}
	for i, c := range cases {
		c.packages, c.works = []string{"openssh-server", "sudo", "fail2ban"}, logsIn
		c.setup, c.after = administrators+c.setup, leftNoTrace+c.after
		if c.units == nil {
			c.units = []string{"ssh"}
		}
		if c.want == "" {
			c.want = undoneAndBlocked
		}
		cases[i] = c
	}
	adopted := regression{name: "adopted-check", want: undoneAndBlocked, packages: []string{"unzip"}, bad: repack{"unzip", "echo 'exit 2' >usr/bin/unzip"},
		works: "unzip -v", names: []string{"nrpe-unzip"},
		setup: `mkdir -p /etc/nagios; printf 'nrpe_user=nobody\ncommand[unzip]=[ $(id -un) = nobody ] && unzip -v\n' >/etc/nagios/nrpe.cfg
echo 'verify-within: 40s' >>/etc/afloat/agent.yaml # a user's own check has all of it, in each trial`,
		play: func(r *regressionRun) {
			r.offer(r.c.bad, r.c.good)
			r.everywhere(`afloat-agent update --dry-run --refresh 2>&1 | grep 'afloat-agent adopt-check' | sh; [ -x /etc/afloat/probes.d/nrpe-unzip ]`)
			r.update()
			r.judge()
		}}
	playRegressions(t, append(cases, adopted)...)
}
