package configtest

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// service is a unit as systemd describes it.
type service struct {
	root, unit string
	properties map[string][]string
}

// isolation are the properties that give a service other files or another network than a test would see.
var isolation = []string{"RootDirectory", "RootImage", "BindPaths", "BindReadOnlyPaths", "TemporaryFileSystem", "MountImages",
	"ExtensionImages", "DynamicUser", "PrivateNetwork", "NetworkNamespacePath"}

var properties = append([]string{"Names", "PartOf", "ActiveState", "MainPID", "ExecStart", "ExecStartEx", "ExecStartPre", "Environment", "EnvironmentFiles",
	"User", "Group", "SupplementaryGroups", "AmbientCapabilities", "WorkingDirectory", "LimitNOFILESoft",
	"RuntimeDirectory", "StateDirectory", "CacheDirectory", "LogsDirectory", "ConfigurationDirectory"}, isolation...)

// show describes the services among some units, with one call of systemctl.
func (t *Tester) show(ctx context.Context, units []string) ([]service, error) {
	units = slices.DeleteFunc(units, func(unit string) bool { return !strings.HasSuffix(unit, ".service") })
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
		s := service{t.Root, units[i], map[string][]string{}}
		for _, line := range linesOf(block) {
			key, value, _ := strings.Cut(line, "=")
			s.properties[key] = append(s.properties[key], value)
		}
		services = append(services, s)
	}
	return services, nil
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
	// wrapped is set if a script starts the program, so that all this comes from the running process.
	wrapped bool
}

// checks returns the service's built-in tests.
func (s service) checks() []check {
	running := s.get("ActiveState") == "active" || s.get("ActiveState") == "reloading"
	if s.isolated() || !running { // a stopped service has lost its runtime directories
		return nil
	}
	c, ok := s.configured()
	if !ok {
		c, ok = s.running()
	}
	if !ok {
		return nil
	}
	checks := testOf(s.nameOf(c.program))(c)
	if len(checks) == 0 {
		return nil
	}
	as, ok := c.switchUser()
	if !ok {
		return nil
	}
	for i := range checks {
		one := &checks[i]
		one.unit, one.as, one.env = s.unit, as, c.env
		one.dir, one.maxFiles = strings.TrimLeft(s.get("WorkingDirectory"), "!-"), s.get("LimitNOFILESoft")
		if one.complaint == nil {
			one.complaint = programComplaint
		}
	}
	return checks
}

// socketMount matches the bind mounts that give a service's own chroot a device or one of systemd's
// sockets. Debian's HAProxy has one for /dev/log.
var socketMount = lazy.Regexp(`^-?/(dev|run/systemd)/`)

func (s service) isolated() bool {
	for _, property := range isolation {
		for value := range strings.FieldsSeq(s.get(property)) {
			if value != "no" && !socketMount().MatchString(value) {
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
	if match == nil || testOf(s.nameOf(match[1])) == nil {
		return start{}, false
	}
	env, ok := s.environment()
	_, args, _ := strings.Cut(match[2], " ")
	return start{service: s, program: match[1], args: expand(strings.Fields(args), env), env: env}, ok
}

// title matches the process titles of nginx and sshd, which contain their command lines.
var title = lazy.Regexp(`^(?:nginx: master process (.*)|sshd: (.*) \[listener\].*)$`)

// running returns the command of the main process, if its program has a test.
func (s service) running() (start, bool) {
	program, err := os.Readlink(s.process("exe"))
	program = strings.TrimSuffix(strings.TrimSuffix(program, " (deleted)"), ".dpkg-new")
	program, _, _ = strings.Cut(program, ";") // rpm's name for a replaced file
	if err != nil || testOf(s.nameOf(program)) == nil || !s.sharesRoot() {
		return start{}, false
	}
	c := start{service: s, program: program, wrapped: true}
	argv := strings.Split(strings.TrimRight(read(s.process("cmdline")), "\x00"), "\x00")
	if match := title().FindStringSubmatch(argv[0]); match != nil {
		argv = strings.Split(strings.TrimSpace(match[1]+match[2]), " ")
	} else { // a title would have overwritten the environment
		c.env = slices.DeleteFunc(strings.Split(read(s.process("environ")), "\x00"), inherited().MatchString)
	}
	c.args = argv[1:]
	return c, argv[0] != "" && !strings.Contains(argv[0], ": ")
}

// inherited matches the variables that belong to one run of a service.
var inherited = lazy.Regexp(`^(NOTIFY_SOCKET|LISTEN_\w+|WATCHDOG_\w+|JOURNAL_STREAM|HAPROXY_(MWORKER\w*|PROCESSES|STARTUPLOGS_FD))=`)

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

var (
	privileged  = lazy.Regexp(` ; flags=[^;]*(privileged|no-setuid)`)
	credentials = lazy.Regexp(`(?m)^Uid:\t(\d+).*\nGid:\t(\d+)(?s:.*)\nGroups:(.*)`)
)

// switchUser returns the command that runs a test as the user who starts the program. Files that the
// test creates then have the right owner. It reports false if the user is unknown.
func (c start) switchUser() ([]string, bool) {
	name := c.nameOf(c.program)
	// These never change their user. A script may have done so before it started them.
	keepsUser := strings.HasPrefix(name, "nginx") || name == "postgres"
	fromProcess := c.wrapped && keepsUser
	asRoot := c.get("User") == "" || privileged().MatchString(c.get("ExecStartEx"))
	if asRoot && !fromProcess {
		return nil, true
	}
	uid, gid, groups := c.account()
	if match := credentials().FindStringSubmatch(read(c.process("status"))); match != nil && (fromProcess || uid == "") {
		uid, gid, groups = match[1], match[2], strings.Fields(match[3])
	}
	if uid == "" || uid == "0" {
		return nil, uid == "0"
	}
	as := []string{"setpriv", "--reuid=" + uid, "--regid=" + gid, "--groups=" + strings.Join(append(groups, gid), ",")}
	if ambient := strings.Fields(strings.ReplaceAll(c.get("AmbientCapabilities"), "cap_", "+")); len(ambient) > 0 {
		list := strings.Join(ambient, ",")
		as = append(as, "--inh-caps="+list, "--ambient-caps="+list)
	}
	return append(as, "--"), true
}

// account returns the IDs of the unit's user and groups. uid is "" if the local files lack one of them.
func (s service) account() (uid, gid string, groups []string) {
	u, err := user.Lookup(s.get("User"))
	if err != nil {
		return "", "", nil
	}
	gid = u.Gid
	if groups, err = u.GroupIds(); err != nil {
		return "", "", nil
	}
	for _, name := range strings.Fields(s.get("Group") + " " + s.get("SupplementaryGroups")) {
		g, err := user.LookupGroup(name)
		if err != nil {
			return "", "", nil
		}
		groups = append(groups, g.Gid)
		if name == s.get("Group") {
			gid = g.Gid
		}
	}
	return u.Uid, gid, groups
}
