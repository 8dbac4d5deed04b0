package monitoring

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// hostWith returns a host with some files, whose Consul runs as a user.
func hostWith(t *testing.T, consulUser string, files map[string]string) Host {
	t.Helper()
	root := t.TempDir()
	for name, text := range files {
		name = filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return Host{Root: root, Ask: func(context.Context, string, ...string) (string, error) {
		return "Id=consul.service\nUser=" + consulUser + "\n", nil
	}}
}

func described(checks []Check) (lines []string) {
	for _, c := range checks {
		lines = append(lines, c.Name+" "+c.User+" "+c.Builtin+strings.Join(c.args[min(2, len(c.args)):], "|"))
	}
	return lines
}

func TestNRPE(t *testing.T) {
	const commands = `include_dir=/etc/nrpe.d/
include=/etc/nagios/nrpe.cfg
command[check_load]=/usr/lib/nagios/plugins/check_load -r -w .15,.10,.05
command[check_total_procs]=/usr/lib/nagios/plugins/check_procs -w 150 -c 200
#command[old]=/bin/true
command[shop]=/bin/false
`
	files := map[string]string{"etc/nrpe.d/notes.txt": "command[note]=/bin/true", "etc/nrpe.d/shop.cfg": `command[worker]=check_procs -c 1: -C worker
command[with_arguments]=check_http -u $ARG1$
command[raid]=/usr/bin/sudo /usr/local/bin/check_raid
command[../cache]=check_memcached -s 'a$$'`}
	for settings, want := range map[string][]string{
		"nrpe_user=nobody\n": {"nrpe-___cache nobody check_memcached -s 'a$'", "nrpe-shop nobody /bin/false", "nrpe-worker nobody check_procs -c 1: -C worker"},
		"nrpe_user=root\n":   nil,
		"nrpe_user=0\n":      nil,
		"nrpe_user=gone\n":   nil,
		"nrpe_user=nobody\ncommand_prefix=/usr/bin/sudo\n": nil,
	} {
		files["etc/nagios/nrpe.cfg"] = settings + commands
		if diff := cmp.Diff(want, described(hostWith(t, "", files).Checks(t.Context()))); diff != "" {
			t.Errorf("%q: %s", settings, diff)
		}
	}
}

func TestFileThatOthersCanWriteIsNotRead(t *testing.T) {
	h := hostWith(t, "", map[string]string{"etc/nagios/nrpe.cfg": "nrpe_user=nobody\ncommand[shop]=true"})
	if len(h.Checks(t.Context())) != 1 {
		t.Fatal("the check is not found")
	}
	if err := os.Chmod(filepath.Join(h.Root, "etc/nagios/nrpe.cfg"), 0o666); err != nil {
		t.Fatal(err)
	}
	if got := h.Checks(t.Context()); len(got) > 0 {
		t.Errorf("got %v", got)
	}
}

func TestConsul(t *testing.T) {
	files := map[string]string{
		"etc/consul.d/web.json": `{"service": {"name": "web", "port": 80, "checks": [
  {"id": "page", "http": "http://localhost/healthz", "interval": "10s"},
  {"id": "token", "http": "http://localhost/healthz?key=secret"},
  {"id": "post", "http": "http://localhost/reset", "method": "POST"},
  {"id": "header", "header": {"X-Key": ["a"]}, "http": "http://localhost/private"},
  {"id": "remote", "tcp": "db.example:5432"},
  {"args": ["/opt/check", "a \"b\" // c"]}]},
 "watches": [{"type": "checks", "args": ["/opt/failover"]}]}`,
		"etc/consul.d/db.hcl": `# check { args = ["/opt/old"] }
service {
  name = "db" /* } */
  check {
    name = "db ping"
    args = ["pg_isready", "-q"]
  }
  check = { id = "port", tcp = "127.0.0.1:5432" }
  check { docker_container_id = "f00"
    args = ["/inside"] }
}`,
		"etc/consul.d/broken.hcl": `} check { args = ["/opt/broken"] }`,
	}
	builtins := []string{"consul-page  http: http://localhost/healthz", "consul-port  tcp: 127.0.0.1:5432"}
	for user, want := range map[string][]string{
		"":       builtins,
		"nobody": {`consul-db_ping nobody exec "$@"|sh|pg_isready|-q`, builtins[0], builtins[1], `consul-web-6 nobody exec "$@"|sh|/opt/check|a "b" // c`},
	} {
		if diff := cmp.Diff(want, described(hostWith(t, user, files).Checks(t.Context()))); diff != "" {
			t.Errorf("as %q: %s", user, diff)
		}
	}
}

func TestScriptRunsAsTheMonitoringsUser(t *testing.T) {
	if os.Geteuid() != 0 || testing.Short() {
		t.Skip("needs root")
	}
	for status, passes := range map[string]bool{"0": true, "1": true, "2": false, "3": false} {
		config := `nrpe_user=nobody
command[x]=echo 'it'"'"s $(id -un) $SECRET $(grep NoNewPrivs /proc/self/status); exit ` + status
		checks := hostWith(t, "", map[string]string{"etc/nagios/nrpe.cfg": config}).Checks(t.Context())
		cmd := exec.CommandContext(t.Context(), "sh", "-c", checks[0].Script())
		cmd.Env = append(os.Environ(), "SECRET=of-root")
		if out, err := cmd.CombinedOutput(); string(out) != "it's nobody NoNewPrivs: 1\n" || (err == nil) != passes {
			t.Errorf("status %s: got %q, %v", status, out, err)
		}
	}
}
