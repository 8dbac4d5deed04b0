package full

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/lab"
)

const (
	gettingStarted = "../../docs/tutorial/getting-started.md"
	tutorialServer = "afloat.example.org"

	onOneHost   = "on one host"
	onTheServer = "on the server"
	onEachHost  = "on each host"
	byClick     = "click"
)

var (
	// tutorialStep matches a block of commands, whose first line says where to type them, or a control's name in bold.
	tutorialStep = regexp.MustCompile("(?s)```(?:sh\n# )?(.*?)\n(.*?)```|\\*\\*(.*?)\\*\\*")
	commandEnd   = regexp.MustCompile("[\n;&|]+|\\$\\(|`")
	signInLink   = regexp.MustCompile(`https://\S+/sign-in\?key=(\w+)`)
	tokenText    = regexp.MustCompile(`afloat1\.\S+`)
)

// tutorialSteps returns the commands and clicks of a page in order, and the number of commands in each place.
func tutorialSteps(page string) (steps []step, commands map[string]int) {
	commands = map[string]int{}
	for _, m := range tutorialStep.FindAllStringSubmatch(page, -1) {
		if m[3] != "" {
			steps = append(steps, step{byClick, m[3]})
			continue
		}
		steps = append(steps, step{m[1], m[2]})
		commands[m[1]] += len(commandEnd.FindAllString(m[2], -1))
	}
	return steps, commands
}

func readPage(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestSmokeTutorialIsShort(t *testing.T) {
	page := readPage(t, gettingStarted)
	steps, commands := tutorialSteps(page)
	for where, n := range commands {
		if n > 2 {
			t.Errorf("the tutorial has %d commands %s (limit: 2)", n, where)
		}
	}
	if places := slices.Sorted(maps.Keys(commands)); !slices.Equal(places, []string{onEachHost, onOneHost, onTheServer}) {
		t.Errorf("the tutorial has commands %q", places)
	}
	if _, more := tutorialSteps(page + "```sh\n# on one host\na && b; c\n```"); more[onOneHost] != commands[onOneHost]+3 {
		t.Error("the count misses chained commands")
	}
	for _, s := range steps {
		shared := s.where == onOneHost || s.where == onTheServer
		if shared && !strings.Contains(readPage(t, "../../README.md"), s.text) {
			t.Errorf("the README lacks the tutorial's commands:\n%s", s.text)
		}
	}
}

// tutorial is a reader with two hosts. The first starts alone, and the second also runs the server.
type tutorial struct {
	*browser
	archive       *archive
	first, server *lab.Host
}

// TestSmokeTutorial types the commands of the first tutorial on terminals, and makes its clicks in Chromium.
func TestSmokeTutorial(t *testing.T) {
	began := time.Now()
	u := newTutorial(t)
	// A result is checked after its click. The map must end up empty, so that the page cannot drop a step.
	results := map[string]func(){
		"Sign in":                 func() { u.sees("#setup", "No hosts yet") },
		"View fixes":              func() { u.sees("#needs", "shop", "notes") },
		"Preview":                 u.seesForecastWithoutYAML,
		"Schedule weekly updates": u.seesForecastWithoutYAML,
		"Package versions":        func() { u.sees("#forecast pre", "shop", "1.0.3"); u.runsShop("1.0.1", u.Hosts()...) },
		"View history":            u.onlyTheFirstHostIsPatched,
		"Apply policy":            func() { u.sees("#policy-details", "Tue 09:00 UTC") },
		"Run":                     u.allHostsArePatched,
	}
	typed := map[string]func(string){onOneHost: u.updateAlone, onTheServer: u.installServer, onEachHost: u.joinHosts}
	steps, _ := tutorialSteps(readPage(t, gettingStarted))
	for _, s := range steps {
		t.Logf("%.0f s: %s: %s", time.Since(began).Seconds(), s.where, s.text)
		switch {
		case s.where == byClick:
			u.click(s.text)
			if check := results[s.text]; check != nil {
				check()
			}
			delete(results, s.text)
			u.screenshot(s.text)
		case typed[s.where] != nil:
			typed[s.where](s.text)
		default:
			t.Fatalf("unknown place %q", s.where)
		}
	}
	if len(results) > 0 {
		t.Errorf("the tutorial never clicks %q", slices.Sorted(maps.Keys(results)))
	}
}

// newTutorial starts hosts with unattended-upgrades, a good and a bad update, and afloat's packages as files.
func newTutorial(t *testing.T) *tutorial {
	t.Helper()
	f := containers(t, 2, "--bare", "--install=sudo,unattended-upgrades", fmt.Sprint("--open=", port))
	u := &tutorial{first: f.Hosts()[0], server: f.Hosts()[1], archive: f.newArchive(f.shop("1.0.2", shopCrashes), f.notes("2"))}
	u.archive.install(f.shop("1.0.1", shopWorks), f.notes("1"))
	// Only the test starts updates. The one setting saves time.
	f.everywhere(`cp /lab/afloat-agent.deb /root
echo "127.0.0.1 $(hostname) ` + tutorialServer + `" >>/etc/hosts
chmod a-x /usr/lib/apt/apt.systemd.daily
systemctl unmask apt-daily-upgrade.timer
systemctl enable --now apt-daily-upgrade.timer
mkdir /etc/afloat
echo 'settle-for: 1s' >/etc/afloat/agent.yaml`)
	f.put(u.server, "afloat.deb", "../../bin/afloat.deb")
	// The other host reaches only the port that the tutorial names.
	forwarded := u.server.Ports()[port]
	f.script(u.first, fmt.Sprintf("systemd-run --unit=to-server --socket-property=ListenStream=127.0.0.1:%d /lib/systemd/systemd-socket-proxyd 10.0.2.2:%d", port, forwarded))
	u.browser = f.newBrowser(forwarded)
	return u
}

// onTerminal runs commands on a pseudo-terminal, answers a question with y once it has appeared, and returns the screen.
func (f *fleet) onTerminal(h *lab.Host, commands string, exitCode int) string {
	f.Helper()
	return f.answering(h, commands, `y\n`, exitCode)
}

// answering is onTerminal with other keys, given as a format of printf(1).
func (f *fleet) answering(h *lab.Host, commands, keys string, exitCode int) string {
	f.Helper()
	f.writeOn(h, "/run/typed", commands)
	out, err := h.Exec(f.Context(), "sh", "-c", `cd /root; : >/run/screen
until grep -q '^Script done' /run/screen; do
  if [ -z "$answered" ] && grep -qF '[y/N]' /run/screen; then printf "$0"; answered=1; fi
  sleep 0.3
done | script --flush --return --quiet --command 'exec sh -e /run/typed' /run/screen`, keys)
	f.must(err)
	if out.Code != exitCode {
		f.Fatalf("%s: exit code %d, want %d:\n%s%s", h.Name, out.Code, exitCode, out.Stdout, out.Stderr)
	}
	f.Logf("%s:\n%s", h.Name, out.Stdout)
	return out.Stdout
}

func (u *tutorial) updateAlone(commands string) {
	screen := u.onTerminal(u.first, commands, alone.Incomplete.ExitCode())
	if !strings.Contains(screen, "shop=1.0.2") {
		u.Error("the summary does not name the bad update")
	}
	if !strings.Contains(screen, "unattended-upgrades is still on") || strings.Contains(screen, "level=WARN") {
		u.Error("want a warning that the bad update may return, and no raw log line")
	}
	u.prints(u.first, "dpkg-query --show notes", "notes\t2")
	u.runsShop("1.0.1", u.first)
	u.archive.publish(u.shop("1.0.3", shopWorks), u.notes("2"))
	u.everywhere("apt-get -q update")
	u.printsAll(u.first, `file=/etc/apt/apt.conf.d/51shop; echo 'Unattended-Upgrade::Package-Blacklist {"shop";};' >$file
afloat-agent update --dry-run; rm $file`, "shop=1.0.3: excluded by the host")
}

func (u *tutorial) installServer(commands string) {
	link := signInLink.FindStringSubmatch(u.onTerminal(u.server, commands, 0))
	if link == nil {
		u.Fatal("the package printed no sign-in link")
	}
	// The first search is the control: apt does log the installation.
	u.script(u.server, "grep -q 'Setting up afloat' /var/log/apt/term.log; ! grep -rl "+link[1]+" /var/log")
	u.visit(link[0])
}

func (u *tutorial) joinHosts(commands string) {
	line := u.textOf("#secret code")
	commands = strings.ReplaceAll(commands, "TOKEN", tokenText.FindString(line))
	if !strings.Contains(commands, "\n"+line+"\n") {
		u.Fatalf("the page gives another line than the tutorial: %s", line)
	}
	for _, h := range u.Hosts() {
		u.prints(h, aptPeriodic, "ON='1'")
		u.onTerminal(h, commands, 0)
		u.prints(h, aptPeriodic, "ON='0'")
	}
	u.markDpkgLog()
	u.sees("#setup", "2 hosts joined", "pending on 2 hosts", line)
	u.screenshot("joined")
}

func (u *tutorial) seesForecastWithoutYAML() {
	u.sees("#forecast", "Package versions")
	u.waitFor(`!document.querySelector("#policy").checkVisibility()`)
}

func (u *tutorial) onlyTheFirstHostIsPatched() {
	u.sees("#timeline", "1.0.3", "Undo", "notes") // notes is from before the host joined
	u.sees("#needs", "lacks no fix")
	if timeline := u.textOf("#timeline"); strings.Contains(timeline, "Crash") {
		u.Errorf("the host never crashed, but its timeline says so:\n%s", timeline)
	}
	u.runsShop("1.0.3", u.first)
	u.runsShop("1.0.1", u.server)
}

func (u *tutorial) allHostsArePatched() {
	var recorded []string
	u.soon("the other host's history has both updates", func() bool {
		var entries []api.HistoryEntry
		u.must(json.Unmarshal([]byte(u.script(u.server, "afloat host history -o json "+u.server.Name)), &entries))
		recorded = nil
		for _, e := range entries {
			for _, x := range e.Items {
				recorded = append(recorded, x.Name+":"+x.Arch+" "+x.From+" "+x.To)
			}
		}
		return len(recorded) >= 2
	})
	slices.Sort(recorded)
	u.prints(u.server, dpkgSteps+" | sort", strings.Join(recorded, "\n"))
	u.runsShop("1.0.3", u.Hosts()...)
}
