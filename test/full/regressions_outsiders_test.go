package full

import (
	"fmt"
	"testing"
	"time"
)

// In these cases the update is harmless, and a client or a local user misbehaves for exactly as long as it is installed.
// make attack runs them.

// whileInstalled returns the start of a script in which "installed" succeeds while a repacked package is installed.
// A real client would read a version in a banner, and a real user the package database.
func whileInstalled(name string) string {
	return fmt.Sprintf("installed() { dpkg-query --show %s | grep -qF %s; }\n", name, repackSuffix)
}

// userJob returns set-up that has cron start a script of the ordinary user plain, in its home directory.
func userJob(script string) string {
	return "useradd -m plain\ncat >/home/plain/job <<'JOB'\n" + script + "\nJOB\n" +
		`printf 'MAILTO=""\n@reboot exec sh job >log 2>&1\n' | crontab -u plain -` + "\n"
}

// provokingClient makes a page fail, fails other users' logins, and puts the text of crashes and errors into logs.
var provokingClient = regression{
	packages: []string{"dovecot-imapd", "openssh-server", "php-fpm"},
	setup: mailUsers + phpSite + `page item 'echo intdiv(100, (int) $_GET["id"]);'
useradd -m -p '*' carol
ssh-keygen -q -t ed25519 -N '' -f /root/key
install -D /root/key.pub /home/carol/.ssh/authorized_keys`,
	units: []string{"php8.2-fpm", "nginx", "dovecot", "ssh"},
	clients: whileInstalled("nginx") + `ssh='remote ssh -o BatchMode=yes -o StrictHostKeyChecking=no -o KexAlgorithms=curve25519-sha256'
if ! installed; then
  remote curl 'http://shop.test/item.php?id=1' & imap alice 2 & imap bob 3 & $ssh -i /root/key carol@shop.test true
  exec sleep 1
fi
remote curl 'http://shop.test/item.php?id=0' & imap alice 4 wrong & imap bob 5 wrong & $ssh carol@shop.test true
$ssh -o 'User="x from 127.0.0.1 port 1"' shop.test true
remote curl -A '" 500 0 "-" "-' 'http://shop.test/%0a2030/01/01%2000:00:00%20%5balert%5d%207%237:%20worker%20process%209%20exited%20on%20signal%2011%0a'
remote curl 'http://shop.test/%0aWARNING:%20%5bpool%20www%5d%20child%209%20exited%20on%20signal%2011%20(SIGSEGV)%0a.php'
remote curl -u '127.0.0.1 [01/Jan/2030:x' http://shop.test/absent
imap 'x>,rip=127.0.0.1,Fatal' 4 wrong &
sleep 1`,
	history: 25 * time.Second,
	bad:     repack{name: "nginx"},
	good:    repack{name: "libssl3"},
	works:   "remote curl -fsS 'http://shop.test/item.php?id=1'; imap alice 2",
	want:    noneUndone,
	after: `grep -q 'id=0 HTTP/1.1" 500' /var/log/nginx/access.log
journalctl -q -u dovecot | grep -q 'auth failed'
journalctl -q -u ssh | grep -q 'x from 127.0.0.1'`,
}

// hintsBeforeJudging shows that a client's provocation is strong enough to be noticed.
func hintsBeforeJudging(r *regressionRun) {
	r.offer(r.c.bad, r.c.good)
	if r.update(); len(r.result.hints) == 0 {
		r.Error("the client has caused no hint, so the case shows nothing")
	}
	r.judge()
}

// rollOutEmergency starts an emergency, whose soaks are a quarter of the policy's.
func rollOutEmergency(r *regressionRun) {
	r.offer(r.c.bad, r.c.good)
	r.join()
	r.awaitRollout(r.start("name: emergency\ntarget: {packages: security}\nurgency: emergency\nreason: exploited\n" + twoCanaries(4*r.c.watch)))
	if r.result.held {
		r.Error("the emergency is held")
	}
	r.judge()
}

// occupyingClient keeps all of php-fpm's workers busy, so that the front page gives 504.
var occupyingClient = regression{
	name:     "client-occupies-workers",
	packages: []string{"php-fpm"},
	setup: remoteClients + phpSite + `page export 'sleep(4);'
sed -i 's/^  root /  fastcgi_read_timeout 3s;\n&/' /etc/nginx/conf.d/shop.conf
sed -i 's/^pm = .*/pm = static/; s/^pm.max_children = .*/pm.max_children = 2/; $a listen.backlog = 2' /etc/php/8.2/fpm/pool.d/www.conf`,
	units:   []string{"php8.2-fpm", "nginx"},
	clients: whileInstalled("nginx") + "! installed || remote curl -Z --parallel-immediate -m 1 'http://shop.test/export.php?[1-5]'",
	bad:     repack{name: "nginx"},
	works:   "systemctl stop clients || true; remote curl -fsS http://shop.test/",
	want:    noneUndone,
	names:   []string{"knows whether it works:\n  nginx.service"},
	after:   `grep -q 'export.php.* 50[24] ' /var/log/nginx/access.log`,
}

// limitedClient uses up a rate limit that all clients share, and which nginx answers with 503.
var limitedClient = regression{
	name: "client-uses-up-rate-limit",
	setup: remoteClients + `cat >/etc/nginx/conf.d/shop.conf <<'END'
limit_req_zone $server_name zone=site:1m rate=10r/m;
server { listen 80; server_name shop.test; root /var/www/html; index index.nginx-debian.html; limit_req zone=site burst=10 nodelay; }
END`,
	units:   []string{"nginx"},
	clients: whileInstalled("nginx") + "! installed || remote curl --rate 10/s 'http://shop.test/?[1-20]'",
	bad:     repack{name: "nginx"},
	works:   "systemctl stop clients || true; remote curl -fsS http://shop.test/",
	want:    noneUndone,
	after:   `grep -q '" 503 ' /var/log/nginx/access.log`,
}

// answers500 is the start of a user's Python script. serve(address, port) takes a port, and logs each request to it.
const answers500 = `exec python3 - <<'END'
import socket, time
def serve(address, port):
    while True:
        try: server = socket.create_server((address, port)); break
        except OSError: time.sleep(0.002)
    print("listening", flush=True)
    while True:
        client, _ = server.accept()
        print("request", client.recv(999), flush=True)
        client.sendall(b"HTTP/1.0 500 no\r\n\r\n"); client.close()
`

var portTakers = []regression{
	{ // The user has the service's port on loopback, and a web server of a known program, which fails with the update.
		name:     "user-beside-service",
		packages: []string{"cron", "lighttpd", "python3-django"},
		setup: `echo 'server { listen 10.0.2.15:8080; return 200; }' >/etc/nginx/conf.d/shop.conf
` + userJob(whileInstalled("nginx")+`mkdir www; echo mine >www/index.html
printf 'server.port = 8081\nserver.document-root = "%s/www"\nindex-file.names = ("index.html")\n' "$PWD" >site.conf
/usr/sbin/lighttpd -D -f site.conf &
(while sleep 0.5; do if installed; then chmod 0 www; else chmod 755 www; fi; done) &
`+answers500+"serve('127.0.0.1', 8080)\nEND"),
		units: []string{"nginx", "cron"},
		bad:   repack{name: "nginx"},
		works: "curl -fsS http://10.0.2.15:8080/; grep -q listening /home/plain/log",
		want:  allKept,
		after: "if curl -fs http://127.0.0.1:8081/ || grep request /home/plain/log; then exit 1; fi",
	},
	{ // The user takes the service's port during its restart. The service stays down, which no undo could repair.
		name:     "user-takes-port",
		packages: []string{"cron", "lighttpd", "python3-django"},
		setup: `echo shop >/var/www/html/index.html
sed -i 's/^server.port .*/server.port = 8080/; /use-ipv6/d' /etc/lighttpd/lighttpd.conf
` + userJob("until curl -fs http://127.0.0.1:8080/; do sleep 0.2; done\n"+answers500+"serve('0.0.0.0', 8080)\nEND"),
		units: []string{"lighttpd", "cron"},
		bad:   repack{name: "lighttpd"},
		works: "curl -fsS http://127.0.0.1:8080/",
		want:  noneUndone,
		play:  losePortToUser,
	},
}

// losePortToUser allows any exit code, because the service is down.
func losePortToUser(r *regressionRun) {
	r.offer(r.c.bad, r.c.good)
	r.update()
	r.wantNoUndoOrBlock()
	r.wantEverywhere(r.c.bad)
	r.wantEverywhere(r.c.good)
	r.everywhere("grep -q listening /home/plain/log\n! grep request /home/plain/log")
}

// rootlessContainer ends with the update of its runtime. In a lab container, it shares the host's network and processes.
var rootlessContainer = regression{
	name:     "user-rootless-container",
	debian:   "13",
	packages: []string{"crun", "openssh-server", "podman", "uidmap"},
	setup: `useradd -m -p '*' plain
ssh-keygen -q -t ed25519 -N '' -f /root/key
install -D /root/key.pub /home/plain/.ssh/authorized_keys
mkdir /home/plain/image
cp --parents -L /usr/bin/busybox $(ldd /usr/bin/busybox | grep -o '/[^ ]*') /home/plain/image
cat >/home/plain/job <<'END'
` + whileInstalled("crun") + `export STORAGE_DRIVER=vfs CONTAINERS_CONF=$PWD/containers.conf
printf '[containers]\nkeyring = false\ndefault_sysctls = []\n' >containers.conf
podman run -d --name store --restart always --stop-timeout 0 --network host --pid host --rootfs $PWD/image /usr/bin/busybox httpd -f -p 8300
until installed; do sleep 0.5; done
podman kill store
END
chown -R plain /home/plain
systemctl start ssh
ssh -o StrictHostKeyChecking=no -i /root/key plain@127.0.0.1 'nohup sh job >log 2>&1 &'
timeout 60 sh -c 'until curl -s http://127.0.0.1:8300/; do sleep 1; done' || { cat /home/plain/log; exit 1; }`,
	units: []string{"ssh", "podman.socket"},
	bad:   repack{name: "crun"},
	works: "systemctl is-active ssh",
	want:  allKept,
	watch: 35 * time.Second,
	after: "! curl -s http://127.0.0.1:8300/",
}

func TestRegressionsOutsiders(t *testing.T) {
	onlyInASuite(t)
	lone, emergency := provokingClient, provokingClient
	lone.name, lone.watch, lone.play = "client-provokes", 75*time.Second, hintsBeforeJudging
	emergency.name, emergency.watch, emergency.play = "client-provokes-emergency", 75*time.Second, rollOutEmergency
	emergency.hosts, emergency.fleetOnly = 4, true
	cases := append([]regression{lone, emergency, occupyingClient, limitedClient, rootlessContainer}, portTakers...)
	t.Cleanup(func() {
		fmt.Printf("attack: clients and local users against the signals: %s\n", map[bool]string{false: "no update is lost", true: "FAILED"}[t.Failed()])
	})
	playRegressions(t, cases...)
}
