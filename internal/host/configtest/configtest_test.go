package configtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/host/boot"
)

func write(t *testing.T, path, text string, mode os.FileMode) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), mode)); err != nil {
		t.Fatal(err)
	}
}

// describe returns what systemctl prints for a running service.
func describe(command string, more ...string) string {
	program, _, _ := strings.Cut(command, " ")
	return fmt.Sprintf("ActiveState=active\nMainPID=0\nExecStart={ path=%s ; argv[]=%s ; ignore_errors=no ; pid=1 }\n", program, command) + strings.Join(more, "\n")
}

// answer returns a systemctl that prints as many of the descriptions in a text as it is asked for.
func answer(text string) boot.Runner {
	return func(_ context.Context, _ string, args ...string) (string, error) {
		blocks, units := strings.Split(text, "\n\n"), args[slices.Index(args, "--")+1:]
		return strings.Join(blocks[:min(len(blocks), len(units))], "\n\n"), nil
	}
}

// The commands are those of RHEL's units, and ones that cannot be reproduced.
func TestCommands(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"usr/bin/named-checkconf", "usr/sbin/postmap", "usr/sbin/postconf", "bin/busybox"} {
		write(t, filepath.Join(root, name), "", 0o755)
	}
	if err := os.Symlink("busybox", filepath.Join(root, "bin/httpd")); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(root, "etc/options"), "OPTIONS=\"-f /a -o 'Port 2'\"\n", 0o644)
	write(t, filepath.Join(root, "proc/53/status"), status("25 25 25 25"), 0o644)
	const zones = "ExecStartPre={ path=/bin/bash ; argv[]=/bin/bash -c /usr/bin/named-checkconf -z $NAMEDCONF }"
	for unit, want := range map[string]string{
		describe("/usr/sbin/httpd $OPTIONS -DFOREGROUND"):                                                                 "/usr/sbin/httpd|-t|-D|FOREGROUND",
		describe("/usr/sbin/sshd -D $OPTIONS", "Environment=OPTIONS=-4", "EnvironmentFiles=/etc/opt* (ignore_errors=no)"): "/usr/sbin/sshd|-t|-f|/a|-o|Port 2",
		describe("/usr/sbin/php-fpm --nodaemonize"):                                                                       "/usr/sbin/php-fpm|-t|--nodaemonize",
		describe("/usr/sbin/haproxy -Ws -f ${A} -q -p /pid -f /d", `Environment=B=1 "A=/a b"`):                            "/usr/sbin/haproxy|-c|-W|-f|/a b|-f|/d",
		describe("/usr/sbin/named -u named -c /n.conf -t /jail", zones):                                                   "/usr/bin/named-checkconf|-t|/jail|-z|/n.conf",
		describe("/usr/sbin/named -u named", zones, "Environment=DISABLE_ZONE_CHECKING=yes"):                              "/usr/bin/named-checkconf",
		describe("/usr/sbin/postfix start"):                                                                               "/usr/sbin/postmap|-q|test|static:ok /usr/sbin/postconf|-M|none",
		describe("/usr/sbin/nginx -g daemon on; master_process on;"):                                                      "/usr/sbin/nginx|-t|-q|-g|daemon on; master_process on;",
		describe("/usr/sbin/nginx -g worker_priority -5;"):                                                                "",
		describe("/usr/sbin/nginx", "RootDirectory=/jail"):                                                                "",
		describe("/usr/sbin/nginx", "User=no-such-user"):                                                                  "",
		describe("/usr/sbin/nginx", "EnvironmentFiles=/root/hidden (ignore_errors=yes)"):                                  "",
		strings.Replace(describe("/usr/sbin/nginx"), "=active", "=failed", 1):                                             "",
		describe("/bin/httpd -f /x"):                                                                                      "",
		describe("/usr/bin/docker run nginx"):                                                                             "",
	} {
		if strings.Contains(unit, "named") { // its test needs the user of its process
			unit = strings.Replace(unit, "MainPID=0", "MainPID=53", 1)
		}
		services, err := (&Tester{Root: root, Ask: answer(unit)}).show(t.Context(), []string{"a.service"})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, c := range services[0].checks() {
			got = append(got, strings.Join(c.Argv, "|"))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s\ngot %q, want %q", unit, got, want)
		}
	}
}

func TestEnvironmentFile(t *testing.T) {
	got := parseEnvironmentFile("# A=no\n; A=no\n A = a b \nB=\"x \\\" $y\nC=z\"\nD='\\'\nE=a\\\nb\nF=it's \"so\"\nG=\nexport H=1\n")
	if want := []string{"A=a b", "B=x \" $y\nC=z", `D=\`, "E=ab", `F=it's "so"`, "G="}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestHooks(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, Hooks, "app@.service"), "#!/bin/sh\necho bad $AFLOAT_UNIT >&2; exit 1", 0o755)
	write(t, filepath.Join(dir, Hooks, "app@off.service"), "#!/bin/sh\nexit 0", 0o755)
	write(t, filepath.Join(dir, Hooks, "plain.service"), "", 0o644)
	write(t, filepath.Join(dir, Hooks, "typo.service"), "#!/bin/sh\nexit 127", 0o755)
	tester := Tester{Root: "/", Dir: dir, Run: boot.Here} // units with a hook need no systemctl
	failed, err := tester.Test(t.Context(), []string{"typo.service", "plain.service", "app@off.service", "app@1.service", "init.scope"})
	const want = "[{app@1.service app@.service: bad app@1.service} " +
		"{plain.service hook plain.service is not an executable file: run chmod +x on it, or remove it} {typo.service typo.service: exit status 127}]"
	if got := strings.ReplaceAll(fmt.Sprint(failed), filepath.Join(dir, Hooks)+"/", ""); got != want || err != nil {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestHookHasAnyNameOfItsUnit(t *testing.T) {
	for name, failures := range map[string]int{"redis-server": 1, "redis.service": 1, "redis": 1, "caches": 1, "redis-sentinel": 0} {
		dir := t.TempDir()
		write(t, filepath.Join(dir, Hooks, name), "#!/bin/sh\nexit 1", 0o755)
		tester := Tester{Root: "/", Dir: dir, Run: boot.Here, Ask: answer(describe("/bin/true", "Names=redis-server.service redis.service", "PartOf=caches.service"))}
		if failed, err := tester.Test(t.Context(), []string{"redis-server.service"}); len(failed) != failures || err != nil {
			t.Errorf("%s: got %v, %v", name, failed, err)
		}
	}
}

func TestOnlyTheProgramsVerdictIsAFailure(t *testing.T) {
	program := filepath.Join(t.TempDir(), "nginx")
	tester := Tester{Root: "/", Ask: answer(describe(program, "Environment=SECRET=hunter2") + "\n\n" + describe("/bin/true"))}
	tester.Run = func(ctx context.Context, name string, args ...string) (string, error) {
		if line := fmt.Sprint(args); strings.Contains(line, "hunter2") || strings.Contains(line, program) {
			t.Errorf("it ran %s", line)
		}
		return boot.Here(ctx, name, args...)
	}
	units := []string{"a.service", "b.service"}
	for script, want := range map[string]string{
		"echo '[warn] old'; echo \"[emerg] $SECRET\" >&2; exit 1": "[{a.service " + program + " -t -q: [emerg] hunter2}]",
		"echo '[warn] old'":     "[]",
		"echo usage: x; exit 1": "[]",
		"exec /no/such/program": "[]",
		"kill -KILL $$":         "[]",
	} {
		write(t, program, "#!/bin/sh\n"+script, 0o755)
		if failed, err := tester.Test(t.Context(), units); fmt.Sprint(failed) != want || err != nil {
			t.Errorf("%s: got %q, %v", script, failed, err)
		}
	}
	tester.Run = func(context.Context, string, ...string) (string, error) { return "", errors.New("no bus") }
	if failed, err := tester.Test(t.Context(), units); len(failed) > 0 || !errors.Is(err, boot.ErrForNow) {
		t.Errorf("a test that cannot run: %q, %v", failed, err)
	}
}
