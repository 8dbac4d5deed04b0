package full

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/builder/advisory"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/test/stabletest"
)

const (
	// cifSwitch has a file in Debian's source package 6.1.174-1. With the fix, a user cannot add this key.
	cifSwitch, addKey = "CVE-2026-46243", "keyctl add cifs.spnego description data @p"
	inotifyLeak       = "CVE-2026-46040"
	// trixieKernel is the default kernel of a point release of Debian 13.
	trixieKernel = "debian:6.12.117+deb13-amd64"
)

// overlayXattr is newer than the tests' CVE data. Its record is from Debian's changelog and patch in 6.12.123-1.
var overlayXattr = cve.Record{
	ID: "CVE-2026-157697", Title: "ovl: check ownership before changing system.* xattrs", Files: []string{"fs/overlayfs/xattrs.c"}, Spans: []cve.Span{"6.12:6.12.124:"},
}

// shortWay is two guests with the packages installed. One joins a server, and the other stays alone.
type shortWay struct {
	*workstation
	client       *api.Client
	lone, joined *lab.Host
}

func TestFixBuildDebian12(t *testing.T) {
	onlyInASuite(t)
	branch := stabletest.NewBranch(t, stabletest.Commits(t, inotifyLeak))
	hash, err := branch.Pick(stabletest.Commits(t, inotifyLeak)[0])
	if err != nil {
		t.Fatal(err)
	}
	branch.Announce(inotifyLeak, hash, fixedIn)
	s := setUpShortWay(t, "12", kernel, "cifs", branch.Records()...)
	s.local("", "git", "clone", "-q", "--bare", branch.Dir, filepath.Join(s.shared, "stable.git"))
	for _, h := range s.Hosts() {
		s.script(h, addKey)
	}
	s.withoutFailures(func() {
		s.fixFleet(inotifyLeak+" --commits stable.git --within 1m", "the stable commits", 1)
		s.timeSecondFix()
	})
	s.fixLone(cifSwitch, "Debian's source package 6.1.174-1")
	for _, h := range s.Hosts() {
		s.script(h, addKey+" 2>&1 | grep 'not permitted'")
	}
	s.reboot(s.lone, "systemctl --no-block reboot")
	s.untilScript(s.lone, "modprobe cifs; "+addKey+" 2>&1 | grep 'not permitted'; afloat-agent history | grep 'loaded again after a boot'")
	s.reboot(s.lone, "grub-reboot '"+strings.Split(s.script(s.lone, entries), "\n")[1]+"'; reboot")
	s.untilScript(s.lone, "afloat-agent status | grep 'built for another kernel'") // which lacks the fix, so the patch is not retired
	t.Log(s.script(s.lone, "afloat-agent status; afloat-agent history"))
}

func TestFixBuildDebian13(t *testing.T) {
	onlyInASuite(t)
	s := setUpShortWay(t, "13", trixieKernel, "overlay", overlayXattr)
	const origin = "Debian's source package 6.12.123-1"
	s.withoutFailures(func() { s.fixFleet(string(overlayXattr.ID), origin, 1) })
	s.fixLone(string(overlayXattr.ID), origin)
	for _, h := range s.Hosts() {
		s.script(h, "grep -x 1 /sys/kernel/livepatch/*/overlay/patched")
	}
}

// setUpShortWay loads a module on both guests. Each machine has CVE data, because the tests cannot reach kernel.org.
func setUpShortWay(t *testing.T, release, kernel, module string, records ...cve.Record) *shortWay {
	t.Helper()
	f := bootKernel(t, kernel, 2, "--bare", "--debian", release, "--install", recommended, "--memory", "2048")
	s := &shortWay{workstation: f.newWorkstation(release, kernel), lone: f.Hosts()[0], joined: f.Hosts()[1]}
	d, err := advisory.ReadFile("../e2e/testdata/kernel.afloat-cve")
	s.must(err)
	d.Records = append(slices.DeleteFunc(d.Records, func(r cve.Record) bool { return r.ID == records[0].ID }), records...)
	d.Sort()
	_, err = advisory.WriteFile(filepath.Join(s.shared, "kernel.afloat-cve"), d)
	s.must(err)
	const placeData = "install -D -m 644 kernel.afloat-cve /root/.cache/afloat/kernel.afloat-cve"
	s.run(placeData, nil)
	s.client = s.serve()
	join := regexp.MustCompile(`afloat-agent join --server \S+ --token \S+`).FindString(s.afloat("token", "create", "--mode", "act"))
	for _, name := range []string{"kernel.afloat-cve", "sources.list", "afloat-cli.deb"} {
		s.put(s.lone, name, filepath.Join(s.shared, name))
	}
	var both sync.WaitGroup
	for h, script := range map[*lab.Host]string{s.lone: "dpkg -i afloat-cli.deb; cat sources.list >/etc/apt/sources.list; " + placeData, s.joined: join} {
		s.put(h, "agent.deb", "../../bin/afloat-agent.deb")
		both.Go(func() {
			if _, err := h.Script(t.Context(), "set -e; cd /root; dpkg -i agent.deb; modprobe "+module+"; "+script); err != nil {
				t.Error(err)
			}
		})
	}
	both.Wait()
	s.eventually("the host to report", func() bool { return t.Failed() || s.report() != nil })
	return s
}

func (s *shortWay) report() *api.Report {
	hosts, err := s.client.Hosts(s.Context(), "")
	if err != nil || len(hosts) == 0 || hosts[0].Report == nil || hosts[0].Report.PublisherKeys == nil {
		return nil
	}
	return hosts[0].Report
}

func (s *shortWay) withoutFailures(do func()) {
	s.Helper()
	load := s.under(do)
	fmt.Printf("fix-build: %s: %d of %d requests failed\n", s.Name(), load.Failed, load.Requests)
	if load.Failed > 0 || load.Requests == 0 {
		s.Errorf("%d of %d requests failed: %s", load.Failed, load.Requests, load.Kinds())
	}
}

// fixFleet types one command, and on the host the ones that it prints.
func (s *shortWay) fixFleet(arguments, origin string, perHost int) {
	s.Helper()
	var typed []string
	out := s.run("afloat fix "+arguments+" --build --yes", func(line string) {
		if command, found := strings.CutPrefix(strings.TrimSpace(line), "sudo "); found && !slices.Contains(typed, command) {
			typed = append(typed, command)
			s.script(s.joined, command)
		}
	})
	if len(typed) != perHost || !strings.Contains(out, " from "+origin) || !strings.Contains(out, "boot-testing") || !strings.Contains(out, " is fixed") {
		s.Errorf("want a boot-tested fix from %s after %d commands on the host; typed %q", origin, perHost, typed)
	}
}

// timeSecondFix builds on top of the running patch, with the kit present and the fix neither downloaded nor compiled.
func (s *shortWay) timeSecondFix() {
	s.eventually("the first rollout to end", func() bool {
		all, err := s.client.Rollouts(s.Context())
		return err == nil && len(all) == 1 && all[0].State == api.RolloutComplete
	})
	before, start := s.report().Generation, time.Now()
	reached := make(chan time.Duration, 1)
	go func() {
		polltest.Within(patience, 100*time.Millisecond, func() bool { r := s.report(); return s.Context().Err() != nil || r != nil && r.Generation > before })
		reached <- time.Since(start)
	}()
	s.fixFleet(cifSwitch, "Debian's source package 6.1.174-1", 0)
	all, err := s.client.Bundles(s.Context())
	s.must(err)
	m := slices.MaxFunc(all, func(a, b api.Bundle) int { return a.Manifest.Created.Compare(b.Manifest.Created) }).Manifest
	if !slices.Equal(m.CVEs, []string{inotifyLeak, cifSwitch}) {
		s.Errorf("the second patch fixes %v", m.CVEs)
	}
	s.must(os.WriteFile(filepath.Join(s.shared, "fix.patch"), []byte(m.Sources[1].Diff), 0o600))
	start = time.Now()
	s.afloat("publisher", "keygen", "-o", filepath.Join(s.shared, "other"))
	s.afloat("bundle", "build", "--kernel", kernel, "--key", filepath.Join(s.shared, "other"), "--name", "alone", "--no-cache", "--no-boot-test", "-o", filepath.Join(s.shared, "alone.afloat"), filepath.Join(s.shared, "fix.patch"))
	compile := time.Since(start).Seconds()
	bootTest, err := strconv.ParseFloat(regexp.MustCompile(`([\d.]+) s with the boot`).FindStringSubmatch(m.Evidence.BootTest[0])[1], 64)
	s.must(err)
	took := (<-reached).Seconds()
	fmt.Printf("fix-build: the canary had its order after %.1f s; compile %.1f s, boot test %.1f s; ratio %.2f\n", took, compile, bootTest, took/(compile+bootTest))
}

// fixLone types one command. The emulated guest gets the workstation's kit and objects, and cannot run a boot test of its own.
func (s *shortWay) fixLone(subject, origin string) {
	s.Helper()
	s.script(s.lone, "sync")
	s.must(s.lone.PowerOff(s.Context()))
	s.must(s.lone.AddDiskFrom(s.Context(), s.cache, 8<<10))
	s.must(s.lone.Start())
	s.must(s.lone.WaitReady(s.Context()))
	s.untilScript(s.lone, "systemctl is-system-running --wait; modprobe -a cifs overlay; mkdir -p /var/cache/afloat-build; mount /dev/vdc /var/cache/afloat-build")
	s.pause(5 * time.Second) // for the load balancer's checks
	s.withoutFailures(func() {
		out := s.script(s.lone, "HOME=/root afloat fix "+subject+" --build --yes --no-boot-test 2>&1")
		if s.Log(out); !strings.Contains(out, " from "+origin) || !strings.Contains(out, subject+" is fixed") {
			s.Errorf("want a fix from %s", origin)
		}
	})
	s.untilScript(s.lone, "systemctl is-active afloat-agent; afloat-agent status | grep 'patch is active'; afloat-agent history | grep 'runs .*"+subject+"'")
}

// untilScript repeats a script until all its commands succeed.
func (f *fleet) untilScript(h *lab.Host, script string) {
	f.Helper()
	var err error
	met := polltest.Within(5*time.Minute, 3*time.Second, func() bool {
		_, err = h.Script(f.Context(), "set -e; export HOME=/root; "+script)
		return err == nil
	})
	if !met {
		f.Fatalf("%s: %v\n%s", script, err, f.script(h, "afloat-agent status; afloat-agent history; journalctl -n 30 -u afloat-agent --no-pager"))
	}
}
