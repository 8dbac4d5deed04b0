package configtest

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

var phpFPMName = lazy.Regexp(`^php-fpm[\d.]*$`)

// testOf returns the function that builds a program's checks, or nil if it has none.
func testOf(name string) func(start) []check {
	switch name {
	case "nginx", "nginx-debug":
		return nginx
	case "apache2", "httpd", "apache2ctl", "apachectl":
		return apache
	case "haproxy":
		return haproxy
	case "sshd":
		return sshd
	case "postgres", "postmaster":
		return postgres
	case "named", "named-pkcs11":
		return bind
	case "postfix", "postmulti":
		return postfix
	case "unbound":
		return unbound
	}
	if phpFPMName().MatchString(name) {
		return phpFPM
	}
	return nil
}

// keepsUser reports whether a program's main process never changes its user.
func keepsUser(name string) bool { return strings.HasPrefix(name, "nginx") || name == "postgres" }

// asServer marks checks that open files which the server's user writes.
func asServer(checks []check) []check {
	for i := range checks {
		checks[i].readsOwnFiles = true
	}
	return checks
}

// command returns one check, or none unless ok is set.
func command(ok bool, program string, args ...[]string) []check {
	if !ok {
		return nil
	}
	return []check{{argv: append([]string{program}, slices.Concat(args...)...)}}
}

// tool returns the path of a tool that comes with the program. The result is "" if it is not installed.
func (c start) tool(name string) string {
	dir := filepath.Dir(c.program)
	for _, path := range []string{filepath.Join(dir, name), filepath.Join(dir, "../bin", name), filepath.Join(dir, "../sbin", name)} {
		if _, err := os.Stat(c.path(path)); err == nil && !foreign(c.path(path), c.user) {
			return path
		}
	}
	return ""
}

func nginx(c start) []check {
	o, ok := c.options("q", "cpge", "p")
	return command(ok, c.program, []string{"-t", "-q"}, o.only("cpge"))
}

// apache keeps Debian's apachectl, which reads the instance's variables.
func apache(c start) []check {
	if len(c.args) > 0 && c.args[0] == "start" {
		c.args = c.args[1:]
	}
	o, ok := c.options("XT", "dfCcDeEk", "d")
	return command(ok, c.program, []string{"-t"}, o.only("dfCcDT"))
}

func sshd(c start) []check {
	o, ok := c.options("46Ddeiq", "cEfghopu", "fhc")
	return command(ok, c.program, []string{"-t"}, o.only("46cfghop"))
}

// haproxy omits the options about process IDs and sockets, and -q, which would hide the error.
func haproxy(c start) []check {
	var args []string
	option := ""
	for _, arg := range c.args {
		isOption := strings.HasPrefix(arg, "-")
		if isOption {
			option = arg
		}
		isPath := !isOption && slices.Contains([]string{"-f", "-C", "--"}, option)
		unknownPath := isPath && c.wrapped && !filepath.IsAbs(arg)
		if unknownPath {
			return nil
		}
		if option == "-Ws" {
			args = append(args, "-W")
		} else if slices.Contains([]string{"-f", "-C", "--", "-L", "-W", "-n", "-N", "-m", "-dr", "-dW"}, option) {
			args = append(args, arg)
		}
	}
	return command(true, c.program, []string{"-c"}, args)
}

// phpFPM has no test behind a script: its title replaces its options and the variables that pools may use.
func phpFPM(c start) []check {
	return command(!c.wrapped, c.program, []string{"-t"}, c.args)
}

// bind also loads the zones where the unit does so before it starts, as on RHEL.
func bind(c start) []check {
	o, ok := c.options("46fgsF", "AcdDELMmnNpStTUuxX", "ct")
	args := o.only("t")
	before := c.get("ExecStartPre")
	if strings.Contains(before, "named-checkconf") && strings.Contains(before, " -z ") && lookup(c.env, "DISABLE_ZONE_CHECKING") != "yes" {
		args = append(args, "-z")
	}
	tool := c.tool("named-checkconf")
	return asServer(command(ok && tool != "", tool, args, o.last("-c")))
}

// unbound parses its configuration with the rights of its start, which -o does without opening the trust anchors.
func unbound(c start) []check {
	o, ok := c.options("dpv", "c", "c")
	tool := c.tool("unbound-checkconf")
	ok = ok && tool != ""
	return append(asServer(command(ok, tool, o.last("-c"))), command(ok, tool, []string{"-o", "port"}, o.last("-c"))...)
}

// postfix does not use "postfix check", which creates directories, takes seconds and reports only to
// syslog. postmap validates main.cf as every Postfix program does, and postconf parses master.cf.
func postfix(c start) []check {
	if len(c.args) == 0 {
		return nil
	}
	c.args = c.args[:len(c.args)-1] // the command, such as "start"
	o, ok := c.options("pv", "ci", "c")
	postmap, postconf := c.tool("postmap"), c.tool("postconf")
	if !ok || postmap == "" || postconf == "" {
		return nil
	}
	var instance []string
	if name := o.last("-i"); name != nil && name[0] != "-" {
		instance = []string{c.program, "-i", name[0], "-x"}
	}
	return []check{
		{argv: slices.Concat(instance, []string{postmap}, o.only("c"), []string{"-q", "test", "static:ok"})},
		{argv: slices.Concat(instance, []string{postconf}, o.only("c"), []string{"-M", "none"})},
	}
}

// hbaQuery lists what keeps the server from loading pg_hba.conf, which the view reads from the disk.
// A line that has a type has at most a warning, such as hostssl without SSL.
const hbaQuery = `select 'invalid: line ' || line_number || ': ' || coalesce(error, 'invalid entry') from pg_hba_file_rules where type is null ` +
	`union all select 'invalid: the file has no entries' where not exists (select from pg_hba_file_rules)`

var hbaError = lazy.Regexp(`(?m)^(?:invalid:|ERROR:  (?:58P01|F0000):) (.*)`)

// postgres has the server's program read its settings, which -C does without touching the data.
// Only a running server can parse pg_hba.conf. The file passes if that server refuses the connection.
func postgres(c start) []check {
	c.args = slices.Clone(c.args)
	for i, arg := range c.args {
		if setting, ok := strings.CutPrefix(arg, "--"); ok {
			c.args[i] = "-c" + setting
		}
	}
	o, ok := c.options("eFils", "BcdDhkNprS", "D")
	checks := command(ok, c.program, []string{"-C", "config_file"}, o.only("BcDhkNpSil"))
	// The server works in its data directory. These lines have its port and its socket's directory.
	const portLine, socketLine = 3, 4
	data, _ := os.Readlink(c.process("cwd"))
	lock := strings.Split(read(c.path("proc/1/root"+data+"/postmaster.pid")), "\n") // the agent's sandbox hides home directories
	psql := c.tool("psql")
	if c.user.UID == 0 || len(lock) <= socketLine || lock[socketLine] == "" || psql == "" {
		return checks
	}
	return append(checks, check{
		label: "pg_hba.conf, read through pg_hba_file_rules",
		env:   []string{"PGCONNECT_TIMEOUT=5"},
		argv: []string{psql, "-XAtw", "--set=VERBOSITY=verbose",
			"--host=" + lock[socketLine], "--port=" + lock[portLine], "--dbname=postgres", "--command=" + hbaQuery},
		complaint: func(_ int, output string) string {
			if match := hbaError().FindStringSubmatch(output); match != nil {
				return match[1]
			}
			return ""
		},
	})
}
