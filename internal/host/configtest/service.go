package configtest

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/software"
)

// service is a unit as systemd describes it.
type service struct {
	root, unit string
	properties map[string][]string
	// alsoDown is set if it is to be tested even if it does not run.
	alsoDown bool
}

// isolation are the properties that give a service other files or another network than a test would see.
var isolation = []string{"RootDirectory", "RootImage", "BindPaths", "BindReadOnlyPaths", "TemporaryFileSystem", "MountImages",
	"ExtensionImages", "DynamicUser", "PrivateNetwork", "NetworkNamespacePath"}

// confinement are the properties that keep a service from using all the rights of its user.
var confinement = []string{"NoNewPrivileges", "ProtectSystem", "ProtectHome", "ReadOnlyPaths", "InaccessiblePaths", "SystemCallFilter",
	"RestrictAddressFamilies", "IPAddressDeny"}

// identity are the properties that tell whether a service has a test. They are far cheaper to ask for than the others.
var identity = []string{"Names", "PartOf", "Type", "MainPID", "ExecStart"}

var allProperties = slices.Concat(identity, []string{"FragmentPath", "DropInPaths", "ActiveState", "ExecStartEx", "ExecStartPre", "Environment", "EnvironmentFiles",
	"User", "Group", "SupplementaryGroups", "AmbientCapabilities", "WorkingDirectory", "LimitNOFILESoft",
	"RuntimeDirectory", "StateDirectory", "CacheDirectory", "LogsDirectory", "ConfigurationDirectory"}, isolation, confinement)

// show returns all that the tests of the services among some units depend on.
func (t *Tester) show(ctx context.Context, units []string) ([]service, error) {
	services, err := t.describe(ctx, units, allProperties)
	for _, s := range services {
		s.clearUnset()
	}
	return services, err
}

// describe returns some properties of the services among some units, with one call of systemctl.
func (t *Tester) describe(ctx context.Context, units, properties []string) ([]service, error) {
	units = slices.DeleteFunc(slices.Clone(units), func(unit string) bool { return !strings.HasSuffix(unit, ".service") })
	if len(units) == 0 {
		return nil, nil
	}
	out, err := t.Ask(ctx, "systemctl", append([]string{"show", "--property=" + strings.Join(properties, ","), "--"}, units...)...)
	if err != nil {
		return nil, fmt.Errorf("find the services' configuration tests: %w", err)
	}
	blocks := strings.Split(strings.TrimSpace(out), "\n\n")
	if len(blocks) != len(units) {
		return nil, fmt.Errorf("find the services' configuration tests: systemctl described %d of %d units", len(blocks), len(units))
	}
	var services []service
	for i, block := range blocks {
		s := service{root: t.Root, unit: units[i], properties: map[string][]string{}}
		for _, line := range linesOf(block) {
			key, value, _ := strings.Cut(line, "=")
			s.properties[key] = append(s.properties[key], value)
		}
		services = append(services, s)
	}
	t.findMainProcesses(services)
	return services, nil
}

// findMainProcesses completes the services whose main process systemd does not know, as after an init script.
func (t *Tester) findMainProcesses(services []service) {
	processes := sync.OnceValue(func() map[string][]unit.Process {
		all, _ := unit.Processes(cmp.Or(t.Root, "/")) // without them, these services have no test
		return all
	})
	for _, s := range services {
		if s.get("MainPID") == "0" && s.get("Type") == "forking" {
			s.properties["MainPID"] = []string{strconv.Itoa(unit.MembersOf(processes()[s.unit], 0).Main.PID)}
		}
	}
}

func (s service) get(property string) string { return strings.Join(s.properties[property], "\n") }

func (s service) path(name string) string { return filepath.Join(cmp.Or(s.root, "/"), name) }

// process returns the path of a file of the service's main process.
func (s service) process(name string) string { return s.path("proc/" + s.get("MainPID") + "/" + name) }

// read returns "" for a file that cannot be read.
func read(path string) string {
	data, _ := safefile.Bytes(path, input.MaxSettings) // the callers have no test without it
	return string(data)
}

// start is the command that a restart would run.
type start struct {
	service
	program string
	args    []string
	env     []string
	user    subprocess.User
	// wrapped is set if a script starts the program, so that all this comes from the running process.
	wrapped bool
}

// checks returns the service's built-in tests.
func (s service) checks() []check {
	running := s.get("ActiveState") == "active" || s.get("ActiveState") == "reloading"
	testableDown := s.alsoDown && s.get("RuntimeDirectory") == "" // a stopped service has lost its runtime directories
	if s.setsAny(isolation) || (!running && !testableDown) {
		return nil
	}
	c, ok := s.configured()
	if !ok {
		c, ok = s.running()
	}
	if !ok {
		return nil
	}
	test := s.testOf(c.program)
	if foreign(s.path(c.program), c.user) {
		return nil
	}
	var checks []check
	for _, built := range test.Checks(software.Start{Program: c.program, Args: c.args, Wrapped: c.wrapped, Root: c.user.UID == 0, Before: s.get("ExecStartPre"), Host: c}) {
		user, known := c.userOf(built)
		if !known {
			continue
		}
		one := check{Check: built, unit: s.unit, dir: strings.TrimLeft(s.get("WorkingDirectory"), "!-"), private: c.hasPrivateVariables()}
		one.Env = slices.Concat(c.env, built.Env)
		one.maxFiles, _ = strconv.ParseUint(s.get("LimitNOFILESoft"), 10, 64) // it may be "infinity"
		if user.UID != 0 {
			one.user = &user
		}
		one.Complaint = programComplaint
		if user.UID != 0 && s.startsAsRoot() && !test.KeepsUser {
			one.Complaint = unprivilegedComplaint
		}
		if built.Complaint != nil {
			one.Complaint = within(one.Complaint, built.Complaint)
		}
		checks = append(checks, one)
	}
	return checks
}

// hasKnownProgram reports whether the table of software has a test for the service's program.
func (s service) hasKnownProgram() bool {
	if match := execLine().FindStringSubmatch(s.get("ExecStart")); match != nil && s.testOf(match[1]).Checks != nil {
		return true
	}
	program, err := os.Readlink(s.process("exe"))
	return err == nil && s.testOf(unit.InstalledName(program)).Checks != nil
}

// testOf returns the test of a program. Its Checks are nil if it has none.
func (s service) testOf(program string) software.Test {
	test := software.OfExecutable(s.nameOf(program)).Test
	if strings.Contains(program, "/init.d/") && !test.InitScript {
		return software.Test{}
	}
	return test
}

// Variable implements software.Host.
func (c start) Variable(name string) string { return lookup(c.env, name) }

// Tool implements software.Host.
func (c start) Tool(name string) string {
	dir := filepath.Dir(c.program)
	if dir == "/etc/init.d" {
		dir = "/usr/sbin"
	}
	for _, path := range []string{filepath.Join(dir, name), filepath.Join(dir, "../bin", name), filepath.Join(dir, "../sbin", name)} {
		if _, err := os.Stat(c.path(path)); err == nil && !foreign(c.path(path), c.user) {
			return path
		}
	}
	return ""
}

// WorkFile implements software.Host.
func (c start) WorkFile(name string) string {
	dir, _ := os.Readlink(c.process("cwd"))
	return read(c.path("proc/1/root" + dir + "/" + name)) // the agent's sandbox hides home directories
}

// Names implements software.Host.
func (c start) Names(dir string) []string {
	const limit = 1000
	names, _ := safefile.Names(c.path(dir), limit) // most hosts lack it
	return names
}

// socketMount matches the bind mounts that give a service's own chroot a device or one of systemd's
// sockets. Debian's HAProxy has one for /dev/log.
var socketMount = lazy.Regexp(`^-?/(dev|run/systemd)/`)

// setsAny reports whether the unit uses one of some properties. systemctl prints "~" for an empty deny list.
func (s service) setsAny(properties []string) bool {
	for _, property := range properties {
		for value := range strings.FieldsSeq(s.get(property)) {
			if value != "no" && value != "~" && !socketMount().MatchString(value) {
				return true
			}
		}
	}
	return false
}

// nameOf returns a program's name behind any symbolic links, so that BusyBox's httpd is not taken for Apache.
func (s service) nameOf(program string) string {
	target, _ := filepath.EvalSymlinks(s.path(program)) // the sandbox hides some directories
	return filepath.Base(cmp.Or(target, program))
}

var execLine = lazy.Regexp(`^\{ path=(.+?) ; argv\[\]=(.*) ; ignore_errors=.*$`)

// configured returns the unit's own command, if its program has a test.
func (s service) configured() (start, bool) {
	match := execLine().FindStringSubmatch(s.get("ExecStart"))
	if match == nil || s.testOf(match[1]).Checks == nil {
		return start{}, false
	}
	user, known := s.unitUser()
	env, ok := s.environment(user)
	_, args, _ := strings.Cut(match[2], " ")
	return start{service: s, program: match[1], args: expand(strings.Fields(args), env), env: env, user: user}, known && ok
}

// title matches the process titles of nginx and sshd, which contain their command lines.
var title = lazy.Regexp(`^(?:nginx: master process (.*)|sshd: (.*) \[listener\].*)$`)

// running returns the command of the main process, if its program has a test. The process's user can
// forge all of it, so the test gets that user, and there is none if it could escape the unit's sandbox.
func (s service) running() (start, bool) {
	user, known := s.processUser()
	if !known {
		return start{}, false
	}
	program, err := os.Readlink(s.process("exe"))
	program = unit.InstalledName(program)
	if err != nil || s.testOf(program).Checks == nil || !s.sharesRoot() {
		return start{}, false
	}
	c := start{service: s, program: program, user: user, wrapped: true}
	argv := strings.Split(strings.TrimRight(read(s.process("cmdline")), "\x00"), "\x00")
	if match := title().FindStringSubmatch(argv[0]); match != nil {
		argv = strings.Split(strings.TrimSpace(match[1]+match[2]), " ")
	} else { // a title would have overwritten the environment
		c.env = slices.DeleteFunc(strings.Split(read(s.process("environ")), "\x00"), inherited().MatchString)
	}
	c.args = argv[1:]
	if user.UID != 0 && s.setsAny(confinement) {
		if !s.testOf(program).LoadsNoCode || foreign(s.path(program), subprocess.User{}) {
			return start{}, false
		}
		c.env = []string{"PGDATA=" + lookup(c.env, "PGDATA")}
	}
	later, known := s.processUser() // the process may have changed its user, or its ID may have been reused
	return c, known && later.UID == user.UID && argv[0] != "" && !strings.Contains(argv[0], ": ")
}

// inherited matches the variables that belong to one run of a service.
var inherited = lazy.Regexp(`^$|^(NOTIFY_SOCKET|LISTEN_\w+|WATCHDOG_\w+|JOURNAL_STREAM|HAPROXY_(MWORKER\w*|PROCESSES|STARTUPLOGS_FD))=`)

// sharesRoot reports whether the main process has the host's root directory and network.
func (s service) sharesRoot() bool {
	for _, name := range []string{"root", "ns/net"} {
		own, errOwn := os.Stat(s.process(name))
		host, errHost := os.Stat(s.path("proc/self/" + name))
		if errOwn != nil || errHost != nil || !os.SameFile(own, host) {
			return false
		}
	}
	return true
}
