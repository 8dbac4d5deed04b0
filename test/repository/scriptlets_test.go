package repository

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// readScriptlet uses an absolute path, by which the cache of go test notices a change.
func readScriptlet(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(name)
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// scriptlet runs a package's script on a scratch root that looks booted. It returns the calls of
// systemctl, which exits with the given code, and the root.
func scriptlet(t *testing.T, call string, code string, files map[string]string) (calls, root string) {
	t.Helper()
	root = t.TempDir()
	all := map[string]string{
		"bin/systemctl":        "#!/bin/sh\necho \"$*\" >>\"$DPKG_ROOT/calls\"\ncase \"$*\" in *is-enabled*) echo enabled ;; *) exit " + code + " ;; esac\n",
		"bin/systemd-sysusers": "#!/bin/sh\nexit " + code + "\n", "usr/bin/afloat-agent": "#!/bin/sh\nexit " + code + "\n",
		"usr/share/afloat-agent/agent.yaml": "", "usr/share/afloat/server.yaml": "", "run/systemd/system/.keep": "", "calls": "",
	}
	for _, set := range []map[string]string{all, files} {
		for name, text := range set {
			path := filepath.Join(root, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
				t.Fatal(err)
			}
		}
	}
	args := strings.Fields(call)
	cmd := exec.CommandContext(t.Context(), "sh", append([]string{"-c", readScriptlet(t, "../packaging/"+args[0])}, args...)...)
	cmd.Env = []string{"DPKG_ROOT=" + root, "PATH=" + root + "/bin:/usr/bin:/bin"}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%s: %v\n%s", call, err, out)
	}
	text, err := os.ReadFile(filepath.Join(root, "calls"))
	if err != nil {
		t.Fatal(err)
	}
	return string(text), root
}

var startsOrStops = regexp.MustCompile(`(restart|stop) afloat(-agent)?\.service`)

func TestScriptletsSurviveAFailingService(t *testing.T) {
	for _, pkg := range []string{"agent", "server"} {
		for _, call := range []string{"postinst configure", "postinst configure 1.0", "postinst 1", "postinst 2", "prerm remove", "prerm 0", "postrm remove", "postrm 0"} {
			if calls, _ := scriptlet(t, pkg+"/"+call, "1", nil); startsOrStops.MatchString(calls) == strings.HasPrefix(call, "postrm") {
				t.Errorf("%s/%s ran systemctl with:\n%s", pkg, call, calls)
			}
		}
	}
}

func TestOnlyRemovalHandsBack(t *testing.T) {
	agent := map[string]string{"usr/bin/afloat-agent": "#!/bin/sh\necho \"$1\" >>\"$DPKG_ROOT/calls\"\n"}
	for call, want := range map[string]bool{"prerm remove": true, "prerm 0": true, "prerm upgrade 2.0": false, "prerm 1": false} {
		if calls, _ := scriptlet(t, "agent/"+call, "0", agent); strings.Contains(calls, "hand-back") != want {
			t.Errorf("%s ran:\n%s", call, calls)
		}
	}
}

func TestAnUpgradeChecksTheHooks(t *testing.T) {
	agent := map[string]string{"usr/bin/afloat-agent": "#!/bin/sh\necho \"$*\" >>\"$DPKG_ROOT/calls\"\nexit 1\n"}
	for call, want := range map[string]bool{"postinst configure 1.0": true, "postinst 2": true, "postinst configure": false, "postinst 1": false} {
		if calls, _ := scriptlet(t, "agent/"+call, "0", agent); strings.Contains(calls, "preflight --hooks") != want {
			t.Errorf("%s ran:\n%s", call, calls)
		}
	}
}

func TestScriptletsFollowPolicyRCD(t *testing.T) {
	if _, err := os.Stat("/usr/bin/deb-systemd-invoke"); err != nil {
		t.Skip("needs Debian's deb-systemd-invoke")
	}
	for _, call := range []string{"agent/postinst configure", "agent/prerm remove", "server/postinst configure 1.0", "server/prerm remove"} {
		if calls, _ := scriptlet(t, call, "0", map[string]string{"usr/sbin/policy-rc.d": "#!/bin/sh\nexit 101\n"}); startsOrStops.MatchString(calls) {
			t.Errorf("%s ran systemctl with:\n%s", call, calls)
		}
	}
}

// A path without DPKG_ROOT would be one of the machine that runs dpkg, so this only reads the scripts.
func TestScriptletsStayBelowDPKGRoot(t *testing.T) {
	scripts, err := filepath.Glob("../packaging/*/p[or][se][tr]*")
	if err != nil || len(scripts) != 6 {
		t.Fatal(scripts, err)
	}
	absolute := regexp.MustCompile(`(?m)^[^#\n]*[\s="]/(etc|run|usr|var)/.*`)
	for _, script := range scripts {
		if line := absolute.FindString(strings.ReplaceAll(readScriptlet(t, script), `"$DPKG_ROOT"`, "$DPKG_ROOT")); line != "" {
			t.Errorf("%s: %s", script, line)
		}
	}
}
