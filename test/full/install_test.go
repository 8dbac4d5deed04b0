package full

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/lab"
)

// port is what hosts reach the server at, by the page.
const port, natsPort = 7443, 7422

// scriptedSetup is how scripts for the released packages set up a fleet: install, configure, restart.
var scriptedSetup = []step{
	{onTheServer, `apt-get install -y ./afloat.deb
echo 'advertise: [afloat.example.org]' >> /etc/afloat/server.yaml
systemctl restart afloat
afloat status
afloat token create --uses 3 --mode act`},
	{onEachHost, `apt-get install -y ./afloat-agent.deb
afloat-agent join --server https://afloat.example.org:7443 --token TOKEN
afloat-agent install --packages --reboots`},
	{onTheServer, `cat > weekly.yaml <<END
name: weekly
target: {packages: security}
packages: {then: restart-or-reboot}
schedule: Tue 09:00 Europe/Paris
waves: [{name: canary, size: 1, soak: 1m}, {name: others, size: 100%, soak: 1m}]
unavailable: 1
END
afloat apply weekly.yaml
afloat policy run weekly --wait`},
}

// TestInstall follows docs/tutorial/live-patching.md on three fresh Debian hosts, the first of which runs the
// server. Then it upgrades all of them.
func TestInstall(t *testing.T) {
	f := boot(t, 3, "--bare", "--install", "nftables", "--open", fmt.Sprintf("%d,%d", port, natsPort))
	server, own := f.Hosts()[0], t.TempDir()
	// With the image's newer kernel, the hosts would need a reboot from the start.
	f.everywhere("DEBIAN_FRONTEND=noninteractive apt-get purge -qy linux-image-$(" + otherKernel + ")\napt-get -q update")
	for _, h := range f.Hosts() { // a name for the server, and its ports behind that
		f.script(h, fmt.Sprintf(`echo 10.0.2.2 afloat.example.org >>/etc/hosts
nft add table ip lab && nft 'add chain ip lab out { type nat hook output priority -100; }'
nft add rule ip lab out ip daddr 10.0.2.2 tcp dport %d dnat to 10.0.2.2:%d
nft add rule ip lab out ip daddr 10.0.2.2 tcp dport %d dnat to 10.0.2.2:%d`, port, server.Ports()[port], natsPort, server.Ports()[natsPort]))
		f.put(h, "afloat-agent.deb", earlier(t, "afloat-agent"))
	}
	f.put(server, "afloat.deb", earlier(t, "afloat"))
	token := "TOKEN"
	for _, step := range slices.Concat(scriptedSetup, f.steps("../../docs/tutorial/live-patching.md")) {
		t.Logf("%s:\n%s", step.where, step.text)
		text := strings.ReplaceAll(step.text, "--token TOKEN", "--token "+token)
		switch step.where {
		case "on your machine":
			f.here(own, text)
			for _, h := range f.Hosts() {
				f.put(h, "publisher.pub", filepath.Join(own, "publisher.pub"))
			}
			if strings.Contains(text, "first.afloat") {
				f.put(server, "first.afloat", filepath.Join(own, "first.afloat"))
			}
		case "on the server":
			said := f.script(server, "set -e; cd /root\n"+text)
			if made := regexp.MustCompile(`afloat1\.\S+`).FindString(said); made != "" {
				token = made
			}
		case "on each host":
			for _, h := range f.Hosts() {
				f.script(h, "set -e; cd /root\n"+text)
			}
			f.awaitLists(server)
		default:
			t.Errorf("nobody knows where to do this: %s", step.where)
		}
	}
	if said := f.script(server, "afloat status"); !strings.Contains(said, "OK: nothing needs attention") {
		t.Errorf("in the end the server says\n%s", said)
	}
	if page := f.page(fmt.Sprintf("https://127.0.0.1:%d/", server.Ports()[port])); !strings.Contains(page, "afloat web") {
		t.Errorf("a stranger with a browser is not told how to sign in:\n%s", page)
	}
	f.upgradeUnderRollout(server, own)
	f.purge(server)
}

// page is what a browser gets there.
func (f *fleet) page(url string) string {
	f.Helper()
	browser := http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	answer, err := browser.Get(url)
	if err != nil {
		f.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		f.Fatal(err)
	}
	return string(text)
}

// purge: removing the server leaves the hosts as they are. No live patch comes off.
func (f *fleet) purge(server *lab.Host) {
	f.Helper()
	f.script(server, `apt-get purge -qy afloat
grep 'patched while running' /proc/version
systemctl is-active afloat-agent
! test -e /var/lib/afloat-server`)
}

// step is some commands of a page, and where they are typed.
type step struct{ where, text string }

func (f *fleet) steps(page string) (all []step) {
	f.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		f.Fatal(err)
	}
	for _, m := range regexp.MustCompile("(?s)```sh\n# (.*?)\n(.*?)```").FindAllStringSubmatch(string(text), -1) {
		all = append(all, step{m[1], m[2]})
	}
	if len(all) < 5 {
		f.Fatalf("%s has %d steps", page, len(all))
	}
	return all
}

func (f *fleet) put(h *lab.Host, name, from string) {
	f.Helper()
	data, err := os.ReadFile(from)
	if err == nil {
		err = h.Put(f.Context(), "/root/"+name, 0o644, data)
	}
	if err != nil {
		f.Fatal(err)
	}
}

// here types commands on this machine, which has the package's files without the package.
func (f *fleet) here(dir, text string) {
	f.Helper()
	bin, err1 := filepath.Abs("../../bin")
	examples, err2 := filepath.Abs("../../examples")
	if err1 != nil || err2 != nil {
		f.Fatal(err1, err2)
	}
	text = regexp.MustCompile(`(?m)^apt-get .*$`).ReplaceAllString(text, "")
	text = strings.ReplaceAll(text, "/usr/share/doc/afloat/examples", examples)
	cmd := exec.CommandContext(f.Context(), "sh", "-ec", text)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
	if out, err := cmd.CombinedOutput(); err != nil {
		f.Fatalf("%v: %s", err, out)
	}
}

// awaitLists waits until the server knows the pending updates of all hosts, which is slow on emulated guests.
func (f *fleet) awaitLists(server *lab.Host) {
	f.Helper()
	f.await("all hosts have listed their updates", func() bool {
		var report api.UpdateReport
		f.must(json.Unmarshal([]byte(f.script(server, "afloat updates -o json")), &report))
		return report.Summary.Hosts == len(f.Hosts()) && report.Summary.Unknown.Count == 0
	})
}
