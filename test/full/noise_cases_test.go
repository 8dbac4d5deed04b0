package full

import (
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/alone"
)

// noiseCase is a lone host without checks, on which a fixed plan is played.
type noiseCase struct {
	*noiseLab
	plan noisePlan
	lone *loneHost
}

func newNoiseCase(t *testing.T, strikes ...strike) *noiseCase {
	t.Helper()
	onlyInASuite(t)
	t.Parallel()
	l, p := newNoiseLab(t, 1, false), noisePlan{strikes: strikes}
	l.prepare(p)
	return &noiseCase{noiseLab: l, plan: p, lone: l.newLoneHost(l.web[0], "", noiseWatch, newNoiseReport(t))}
}

// throughRun returns a strike that lasts until the run ends.
func throughRun(d disturbance, at moment) strike {
	return strike{disturbance: d, at: at, lasts: stackLimit}
}

// costsOneRunAtMost checks the rules of a run with only good updates, and that the last run exits with 0 if it was a second one.
func (c *noiseCase) costsOneRunAtMost() {
	c.Helper()
	if runs := c.play(c.plan, c.lone, c.lone.report); runs == 2 && c.lone.codes[1] != 0 {
		c.Errorf("the second run exited with %d", c.lone.codes[1])
	}
}

// undoesNothing checks that the first run installs all updates and keeps them.
func (c *noiseCase) undoesNothing() {
	c.Helper()
	c.costsOneRunAtMost()
	undone := c.script(c.web[0], "grep -a ' upgrade .* "+oldApp+"$' /var/log/dpkg.log || true")
	if len(c.lone.codes) != 1 || undone != "" {
		c.Errorf("%d runs, want one that undoes nothing:\n%s", len(c.lone.codes), undone)
	}
	if c.lone.codes[0] == alone.Broken.ExitCode() {
		c.Error("the run reports a broken host")
	}
}

func TestNoiseBackupDuringInstallation(t *testing.T) {
	newNoiseCase(t, throughRun(backupStop, configuring)).undoesNothing()
}

func TestNoiseCertificateRenewal(t *testing.T) {
	newNoiseCase(t, throughRun(certificateRenewal, inWatch)).undoesNothing()
}

func TestNoiseWorkerExit(t *testing.T) {
	newNoiseCase(t, throughRun(workerExit, inWatch)).undoesNothing()
}

// TestNoiseShareUnmounted has a job that is done with its share, and does not mount it again.
func TestNoiseShareUnmounted(t *testing.T) {
	forGood := backupUnmount
	forGood.end = ""
	c := newNoiseCase(t, throughRun(forGood, configuring))
	c.undoesNothing()
	c.script(c.web[0], c.newArchive(c.tool("3.0")).subscribe())
	if code := c.lone.update(); code != 0 {
		t.Errorf("the run for a later update exited with %d", code)
	}
	c.hasPackage(c.web[0], "tool", "3.0")
}

func TestNoiseLeftoverHook(t *testing.T) {
	newNoiseCase(t, throughRun(leftoverHook, unpacking)).undoesNothing()
}

func TestNoiseFailingHook(t *testing.T) {
	c := newNoiseCase(t, throughRun(failingHook, inHook))
	c.costsOneRunAtMost()
	if c.lone.codes[0] == 0 {
		t.Error("the run that could install nothing exited with 0")
	}
}

func TestNoiseDebconfLocked(t *testing.T) {
	c := newNoiseCase(t, throughRun(debconfLock, inDebconf))
	c.costsOneRunAtMost()
	if unfinished := c.script(c.web[0], "dpkg --audit"); unfinished != "" {
		t.Errorf("dpkg's work is unfinished:\n%s", unfinished)
	}
}

func TestNoiseKilledService(t *testing.T) {
	newNoiseCase(t, throughRun(killedService, inWatch)).costsOneRunAtMost()
}

// TestNoiseUndoDoesNotHelp restarts a service whose configuration has an error that it has not loaded yet.
func TestNoiseUndoDoesNotHelp(t *testing.T) {
	c := newNoiseCase(t)
	c.script(c.web[0], "echo typo >/etc/mailer.conf")
	if code := c.lone.update(); code != alone.Broken.ExitCode() {
		t.Errorf("the run that broke the mailer exited with %d", code)
	}
	c.blocksOnlyBad(c.plan, c.lone, c.lone.report)

	c.script(c.web[0], "rm /etc/mailer.conf; systemctl reset-failed mailer; systemctl start mailer")
	if code := c.lone.update(); code != 0 {
		t.Errorf("the run after the repair exited with %d", code)
	}
	c.endsWell(c.plan, c.lone.report, webWorks)
}

const pythonShop = `cat >/srv/shop.py <<'END'
import acmecommon, http.server as h
h.HTTPServer(("127.0.0.1", acmecommon.PORT), h.SimpleHTTPRequestHandler).serve_forever()
END
printf '[program:shop]\ncommand=python3 -B /srv/shop.py\ndirectory=/usr/share/common-licenses\n' >/etc/supervisor/conf.d/shop.conf
dpkg -i /root/module.deb
systemctl restart supervisor`

// TestNoiseSupervisedApplication breaks a module of an application that is much younger than its supervisor.
func TestNoiseSupervisedApplication(t *testing.T) {
	c := newNoiseCase(t)
	h := c.web[0]
	module := func(version, code string) string {
		return c.deb("acme-common", version, "", map[string]string{"usr/lib/python3/dist-packages/acmecommon.py": code})
	}
	good := module(oldApp, "PORT = 8101\n")
	c.put(h, "module.deb", good)
	c.script(h, pythonShop)
	c.pause(serviceAge)
	c.script(h, deployment.begin)
	c.pause(serviceAge)
	c.must(c.becomesTrue(h, webWorks))
	installed, updates := c.webPackages(c.plan)
	c.script(h, c.newArchive(slices.Concat(installed, updates, []string{good, module(newApp, "import no_such_module\n")})...).subscribe())

	if code := c.lone.update(); code != alone.Incomplete.ExitCode() {
		t.Errorf("the run exited with %d, want the code of an update that was undone", code)
	}
	c.hasPackage(h, "acme-common", oldApp)
	c.blocksOnlyBad(c.plan, c.lone, c.lone.report)
	c.endsWell(c.plan, c.lone.report, webWorks)
	if !slices.ContainsFunc(c.lone.blocks(), func(b noiseBlock) bool { return b.Package == "acme-common" && b.final() }) {
		t.Error("the bad module is not blocked")
	}
}
