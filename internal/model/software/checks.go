package software

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// This file has the tests that do not fit in a row.

// apache keeps Debian's apachectl, which reads the instance's variables.
func apache(s Start) []Check {
	if len(s.Args) > 0 && s.Args[0] == "start" {
		s.Args = s.Args[1:]
	}
	return getopt{flags: "XT", valued: "dfCcDeEk", paths: "d", keep: "dfCcDT", add: "-t"}.checks(s)
}

// caddy does not use "caddy validate", which sets up the modules and their storage.
func caddy(s Start) []Check {
	i := slices.Index(s.Args, "--config")
	if i < 0 || i+1 == len(s.Args) || slices.Contains(s.Args, "--resume") || slices.Contains(s.Args, "--envfile") {
		return nil
	}
	file := s.Args[i+1]
	return complaining(`Error: `, command(filepath.IsAbs(file) && filepath.Base(file) == "Caddyfile", s.Program, []string{"adapt", "--config", file}))
}

// haproxy omits the options about process IDs and sockets, and -q, which would hide the error.
func haproxy(s Start) []Check {
	var args []string
	option := ""
	for _, arg := range s.Args {
		isOption := strings.HasPrefix(arg, "-")
		if isOption {
			option = arg
		}
		isPath := !isOption && slices.Contains([]string{"-f", "-C", "--"}, option)
		unknownPath := isPath && s.Wrapped && !filepath.IsAbs(arg)
		if unknownPath {
			return nil
		}
		if option == "-Ws" {
			args = append(args, "-W")
		} else if slices.Contains([]string{"-f", "-C", "--", "-L", "-W", "-n", "-N", "-m", "-dr", "-dW"}, option) {
			args = append(args, arg)
		}
	}
	return command(true, s.Program, []string{"-c"}, args)
}

// phpFPM has no test behind a script: its title replaces its options and the variables that pools may use.
func phpFPM(s Start) []Check {
	return command(!s.Wrapped, s.Program, []string{"-t"}, s.Args)
}

func squid(s Start) []Check {
	s.Args = slices.DeleteFunc(slices.Clone(s.Args), func(arg string) bool { return arg == "--foreground" })
	return getopt{flags: "sNYCF", valued: "fnl", paths: "f", keep: "fn", add: "-k parse", errors: `FATAL: `}.checks(s)
}

// exim also tests the template from which Debian generates the configuration at each start.
// With --check, that tool writes its output file only for the configuration type "none". An exim4.conf replaces the template.
func exim(s Start) []Check {
	if strings.HasPrefix(s.Program, "/etc/init.d/") {
		s.Program, s.Args = s.Host.Tool(filepath.Base(s.Program)), nil
	}
	if slices.ContainsFunc(s.Args, func(arg string) bool { return strings.HasPrefix(arg, "-C") || strings.HasPrefix(arg, "-D") }) {
		return nil
	}
	templated := s.Root && !slices.Contains(s.Host.Names("/etc/exim4"), "exim4.conf")
	generated := command(templated, s.Host.Tool("update-exim4.conf"), []string{"--check", "--output", "/run/afloat-exim.conf"})
	return append(generated, command(true, s.Program, []string{"-bV"})...)
}

// postfix does not use "postfix check", which creates directories, takes seconds and reports only to
// syslog. postmap validates main.cf as every Postfix program does, and postconf parses master.cf.
func postfix(s Start) []Check {
	if len(s.Args) == 0 {
		return nil
	}
	s.Args = s.Args[:len(s.Args)-1] // the command, such as "start"
	o, ok := s.options("pv", "ci", "c")
	postmap, postconf := s.Host.Tool("postmap"), s.Host.Tool("postconf")
	if !ok || postmap == "" || postconf == "" {
		return nil
	}
	var instance []string
	if name := o.last("-i"); name != nil && name[0] != "-" {
		instance = []string{s.Program, "-i", name[0], "-x"}
	}
	return []Check{
		{Argv: slices.Concat(instance, []string{postmap}, o.only("c"), []string{"-q", "test", "static:ok"})},
		{Argv: slices.Concat(instance, []string{postconf}, o.only("c"), []string{"-M", "none"})},
	}
}

// failedZone matches what named-checkconf prints last about a zone that does not load: its view, name and class.
var failedZone = lazy.Regexp(`(?m)^([\w.-]+)/(\w\S*)/(?i:(in|ch|hs)): `)

// maxZones limits how many failed zones the server is asked about.
const maxZones = 20

// bind loads the zones. Unless the unit refuses to start with a bad one, as on RHEL, that fails only if the server
// still has an earlier version of the zone, which a restart would lose.
func bind(s Start) []Check {
	o, ok := s.options("46fgsF", "AcdDELMmnNpStTUuxX", "ct")
	tool, rndc, zones := s.Host.Tool("named-checkconf"), s.Host.Tool("rndc"), []string{"-z"}
	if strings.Contains(s.Before, "named-checkconf") && strings.Contains(s.Before, " -z ") && s.Host.Variable("DISABLE_ZONE_CHECKING") != "yes" {
		return asServer(command(ok, tool, o.only("t"), zones, o.last("-c")))
	}
	served := command(ok && rndc != "", tool, o.only("t"), zones, o.last("-c"))
	for i := range served {
		served[i].Confirm = func(output string) (commands [][]string) {
			for _, m := range failedZone().FindAllStringSubmatch(output, maxZones) {
				commands = append(commands, []string{rndc, "zonestatus", m[2], m[3], m[1]})
			}
			return commands
		}
	}
	return asServer(append(command(ok, tool, o.only("t"), o.last("-c")), served...))
}

// nsd needs the path of its configuration, which its tool does not know. The server starts despite the tool's semantic errors.
func nsd(s Start) []Check {
	o, ok := s.options("46d", "cP", "c")
	file := o.last("-c")
	if file == nil && slices.Contains(s.Host.Names("/etc/nsd"), "nsd.conf") {
		file = []string{"/etc/nsd/nsd.conf"}
	}
	return complaining(`.*:\d+: .*error: |read .* failed`, command(ok && file != nil, s.Host.Tool("nsd-checkconf"), file))
}

// unboundTolerates matches the errors of unbound-checkconf with which the server starts all the same.
var unboundTolerates = lazy.Regexp(`(log|pid)file directory does not exist|cannot bind same ports twice|is not known to work`)

// unbound parses its configuration with the rights of its start, which -o does without opening the trust anchors.
func unbound(s Start) []Check {
	o, ok := s.options("dpv", "c", "c")
	tool := s.Host.Tool("unbound-checkconf")
	full := asServer(command(ok, tool, o.last("-c")))
	if len(full) > 0 && !strings.Contains(s.Before, "unbound-checkconf") {
		full[0].Complaint = func(status int, output string) string {
			if status == 0 || unboundTolerates().MatchString(output) {
				return ""
			}
			return strings.TrimSpace(output)
		}
	}
	return append(full, command(ok, tool, []string{"-o", "port"}, o.last("-c"))...)
}

var mariaDBError = lazy.Regexp(`(?m)(?:unknown (?:variable|option) '-*([a-z0-9]+)|Error while setting value|Found option without preceding group|Unknown suffix|Wrong group definition).*`)

// mariaDB cannot read the table of installed plugins beside a running server, so it does not know their variables.
func mariaDB(s Start) []Check {
	checks := asServer(adding("--help", "--verbose")(s))
	var plugins []string
	for _, dir := range []string{"/usr/lib/mysql/plugin", "/usr/lib64/mariadb/plugin", "/usr/lib64/mysql/plugin"} {
		for _, file := range s.Host.Names(dir) {
			plugins = append(plugins, strings.Split(strings.TrimSuffix(file, ".so"), "_")...)
		}
	}
	for i := range checks {
		checks[i].Complaint = func(status int, output string) string {
			for _, m := range mariaDBError().FindAllStringSubmatch(output, -1) {
				if status != 0 && !slices.Contains(plugins, m[1]) {
					return m[0]
				}
			}
			return ""
		}
	}
	return checks
}

// hbaQuery lists what keeps the server from loading pg_hba.conf, which the view reads from the disk.
// A line that has a type has at most a warning, such as hostssl without SSL.
const hbaQuery = `select 'invalid: line ' || line_number || ': ' || coalesce(error, 'invalid entry') from pg_hba_file_rules where type is null ` +
	`union all select 'invalid: the file has no entries' where not exists (select from pg_hba_file_rules)`

var hbaError = lazy.Regexp(`(?m)^(?:invalid:|ERROR:  (?:58P01|F0000):) (.*)`)

// postgres has the server's program read its settings, which -C does without touching the data.
// Only a running server can parse pg_hba.conf. The file passes if that server refuses the connection.
func postgres(s Start) []Check {
	s.Args = slices.Clone(s.Args)
	for i, arg := range s.Args {
		if setting, ok := strings.CutPrefix(arg, "--"); ok {
			s.Args[i] = "-c" + setting
		}
	}
	checks := getopt{flags: "eFils", valued: "BcdDhkNprS", paths: "D", keep: "BcDhkNpSil", add: "-C config_file"}.checks(s)
	// The server works in its data directory. These lines have its port and its socket's directory.
	const portLine, socketLine = 3, 4
	lock, psql := strings.Split(s.Host.WorkFile("postmaster.pid"), "\n"), s.Host.Tool("psql")
	if s.Root || len(lock) <= socketLine || lock[socketLine] == "" || psql == "" {
		return checks
	}
	return append(checks, Check{
		Label: "pg_hba.conf, read through pg_hba_file_rules",
		Env:   []string{"PGCONNECT_TIMEOUT=5"},
		Argv: []string{psql, "-XAtw", "--set=VERBOSITY=verbose",
			"--host=" + lock[socketLine], "--port=" + lock[portLine], "--dbname=postgres", "--command=" + hbaQuery},
		Complaint: func(_ int, output string) string {
			if match := hbaError().FindStringSubmatch(output); match != nil {
				return match[1]
			}
			return ""
		},
	})
}

// samba counts only a file that does not load. testparm also fails on settings that the server merely warns of.
func samba(s Start) []Check {
	isOther := func(arg string) bool {
		return !slices.Contains([]string{"--foreground", "--no-process-group", "-D", "-F"}, arg)
	}
	return complaining(`.*value is not|.*Error loading services`, command(!slices.ContainsFunc(s.Args, isOther), s.Host.Tool("testparm"), []string{"-s"}))
}

var failedJail = lazy.Regexp(`Errors in jail '(\w[^']*)'`)

// fail2ban skips a bad jail at its start. So that counts only if the server runs the jail, which a restart would lose.
func fail2ban(s Start) []Check {
	if n := len(s.Args); n > 0 && s.Args[n-1] == "start" {
		s.Args = s.Args[:n-1]
	}
	checks := getopt{flags: "xf", valued: "c", paths: "c", keep: "c", add: "-t", errors: `ERROR `}.checks(s)
	client := s.Host.Tool("fail2ban-client")
	if len(checks) == 0 || client == "" {
		return nil
	}
	o, _ := s.options("xf", "c", "c") // there would be no check otherwise
	checks[0].Confirm = func(output string) [][]string {
		question := []string{"ping"}
		if m := failedJail().FindStringSubmatch(output); m != nil {
			question = []string{"status", m[1]}
		}
		return [][]string{slices.Concat([]string{client}, o.only("c"), question)}
	}
	return checks
}
