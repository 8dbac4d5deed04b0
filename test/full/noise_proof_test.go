package full

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/alone"
)

// newBareCase returns a lone host of the noise suite that has no plan, and none of its packages yet.
func newBareCase(t *testing.T) *noiseCase {
	t.Helper()
	onlyInASuite(t)
	t.Parallel()
	l := newNoiseLab(t, 1, false)
	return &noiseCase{noiseLab: l, lone: l.newLoneHost(l.web[0], "", 0, newNoiseReport(t))}
}

// installs returns how often dpkg has installed the new version of a package.
func (c *noiseCase) installs(name string) int {
	c.Helper()
	return strings.Count(c.script(c.web[0], fmt.Sprintf("grep -a ' upgrade %s:all .* %s$' /var/log/dpkg.log || true", name, newApp)), " upgrade ")
}

// blocksWithoutRetest checks that one run proves an update to be at fault with one installation, and keeps the update of tool.
func (c *noiseCase) blocksWithoutRetest(name, test, unit string) {
	c.Helper()
	h := c.web[0]
	if code := c.lone.update(); code != alone.Incomplete.ExitCode() {
		c.Errorf("the run exited with %d, want the code of an update that was undone", code)
	}
	c.hasPackage(h, name, oldApp)
	c.hasPackage(h, "tool", newApp)
	c.script(h, "systemctl is-active "+unit)
	if blocks := c.lone.blocks(); len(blocks) != 1 || blocks[0].Package != name || blocks[0].Verdict != "at-fault" {
		c.Errorf("the blocks are %+v", blocks)
	}
	if result := c.script(h, "cat /root/result"); c.installs(name) != 1 || !strings.Contains(result, test+" failed only with the update") {
		c.Errorf("%s was installed %d times:\n%s", name, c.installs(name), result)
	}
}

// compiled returns what gcc makes of some source.
func (f *fleet) compiled(dir, output, source string, flags ...string) string {
	f.Helper()
	f.must(os.WriteFile(filepath.Join(dir, "source.c"), []byte(source), 0o644))
	f.local("", "gcc", slices.Concat([]string{"-o", filepath.Join(dir, output), filepath.Join(dir, "source.c")}, flags)...)
	code, err := os.ReadFile(filepath.Join(dir, output))
	f.must(err)
	return string(code)
}

// TestNoiseProofByLinkTest updates a library that has lost a symbol.
func TestNoiseProofByLinkTest(t *testing.T) {
	c, dir := newBareCase(t), t.TempDir()
	library := func(version, function string) string {
		code := c.compiled(dir, "libtill.so", "int "+function+"(void) { return 0; }", "-shared", "-fPIC")
		return c.deb("libtill", version, "", map[string]string{"usr/lib/libtill.so": code})
	}
	bad, good := library(newApp, "cost"), library(oldApp, "price")
	till := c.deb("till", oldApp, "Depends: libtill\n", map[string]string{
		"usr/bin/till":                        c.compiled(dir, "till", "int price(void), pause(void); int main(void) { price(); pause(); }", "-L"+dir, "-ltill"),
		"usr/lib/systemd/system/till.service": "[Service]\nUser=daemon\nExecStart=/usr/bin/till\n[Install]\nWantedBy=multi-user.target\n",
		"DEBIAN/postinst":                     "#!/bin/sh -e\nsystemctl enable --quiet till\n",
	})
	c.reset(c.web, []string{"till"}, []string{good, till, c.tool(oldApp)}, []string{bad, c.tool(newApp)})
	c.blocksWithoutRetest("libtill", "link test", "till")
}

// TestNoiseProofByConfigurationTest updates a package that ships a bad directive, and restarts nginx itself.
func TestNoiseProofByConfigurationTest(t *testing.T) {
	c := newBareCase(t)
	site := func(version, directive string) string {
		return c.deb("site", version, "", map[string]string{
			"etc/nginx/conf.d/site.conf": directive + "\n",
			"DEBIAN/conffiles":           "/etc/nginx/conf.d/site.conf\n",
			"DEBIAN/postinst":            "#!/bin/sh\nsystemctl reset-failed nginx; systemctl restart nginx || true\n",
		})
	}
	c.reset(c.web, []string{"nginx"}, []string{site(oldApp, "gzip_vary on;"), c.tool(oldApp)}, []string{site(newApp, "no_such_directive on;"), c.tool(newApp)})
	c.blocksWithoutRetest("site", "configuration test", "nginx")
}

// kioskService runs as an ordinary user, whose own file makes it exit for as long as tool is updated.
const kioskService = `useradd --system kiosk
install -d -o kiosk /srv/kiosk
printf '#!/bin/sh -e\nreceipt\nwhile [ ! -e /srv/kiosk/quit ]; do sleep 1; done\nexit 1\n' >/usr/local/bin/kiosk
chmod 755 /usr/local/bin/kiosk
printf '[Service]\nUser=kiosk\nExecStart=/usr/local/bin/kiosk\n[Install]\nWantedBy=multi-user.target\n' >/etc/systemd/system/kiosk.service
systemctl enable --quiet kiosk`

const quitsWithTool = `systemd-run --quiet --unit=kiosk-job --uid=kiosk sh -c 'while sleep 0.1; do
if grep -qF ` + newApp + ` /usr/share/tool/version; then touch /srv/kiosk/quit; else rm -f /srv/kiosk/quit; fi; done'`

func (c *noiseCase) receipt(version, script string) string {
	return c.deb("receipt", version, "", map[string]string{"usr/bin/receipt": "#!/bin/sh\n" + script + "\n", "DEBIAN/postinst": "#!/bin/sh -e\nsleep 3\n"})
}

// TestNoiseReachOfAKilledService has a service whose user takes it down whenever an unrelated update is installed.
func TestNoiseReachOfAKilledService(t *testing.T) {
	c := newBareCase(t)
	h := c.web[0]
	c.script(h, kioskService)
	c.reset(c.web, []string{"kiosk"}, []string{c.receipt(oldApp, ":"), c.tool(oldApp)}, []string{c.receipt(newApp, "true"), c.tool(newApp)})
	c.script(h, quitsWithTool)
	c.pause(serviceAge)
	c.lone.watch = noiseWatch

	code := c.lone.update()
	result := c.script(h, "cat /root/result")
	if code != alone.Broken.ExitCode() || !strings.Contains(result, "no update that it uses explains that") || !strings.Contains(result, "afloat-agent undo") {
		t.Errorf("the run exited with %d:\n%s", code, result)
	}
	c.hasPackage(h, "tool", newApp)
	c.hasPackage(h, "receipt", oldApp) // the start script runs it, so the search has tried without it
	if blocks := c.lone.blocks(); c.installs("tool") != 1 || slices.ContainsFunc(blocks, func(b noiseBlock) bool { return b.Package == "tool" || b.final() }) {
		t.Errorf("tool was installed %d times, and the blocks are %+v", c.installs("tool"), blocks)
	}

	c.lone.watch = 0
	if code := c.lone.update(); code != 0 {
		t.Errorf("the next run exited with %d", code)
	}
	c.hasPackage(h, "receipt", newApp)
	c.script(h, "afloat-agent undo tool; systemctl is-active kiosk") // as the result advises
}
