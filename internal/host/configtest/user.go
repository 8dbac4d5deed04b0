package configtest

import (
	"errors"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/model/software"
)

// capabilities are the kernel's capabilities, in the order of their numbers.
var capabilities = strings.Fields(`chown dac_override dac_read_search fowner fsetid kill setgid setuid setpcap linux_immutable
	net_bind_service net_broadcast net_admin net_raw ipc_lock ipc_owner sys_module sys_rawio sys_chroot sys_ptrace sys_pacct
	sys_admin sys_boot sys_nice sys_resource sys_time sys_tty_config mknod lease audit_write audit_control setfcap
	mac_override mac_admin syslog wake_alarm block_suspend audit_read perfmon bpf checkpoint_restore`)

var (
	privileged  = lazy.Regexp(` ; flags=[^;\n]*(privileged|no-setuid)`)
	credentials = lazy.Regexp(`(?m)^Uid:(.*)\nGid:(.*)(?s:.*)\nGroups:(.*)(?s:.*)\nCapAmb:\t(\w+)`)
)

func (s service) startsAsRoot() bool {
	return slices.Contains([]string{"", "root", "0"}, s.get("User")) || privileged().MatchString(s.get("ExecStartEx"))
}

// unitUser returns the user as whom systemd starts the unit's command. It reports false if that is unknown.
func (s service) unitUser() (subprocess.User, bool) {
	if s.startsAsRoot() {
		return subprocess.User{}, true
	}
	u, ok := s.account()
	if !ok { // such as a user from LDAP
		u, ok = s.processUser()
		return u, ok && u.UID != 0
	}
	for name := range strings.FieldsSeq(s.get("AmbientCapabilities")) {
		if number := slices.Index(capabilities, strings.TrimPrefix(name, "cap_")); number >= 0 {
			u.Capabilities = append(u.Capabilities, uintptr(number))
		}
	}
	return u, true
}

// userOf returns the user of one of a service's checks. It reports false if that is unknown.
func (c start) userOf(one software.Check) (subprocess.User, bool) {
	if !one.AsServer || c.user.UID != 0 {
		return c.user, true
	}
	u, known := c.processUser()
	if filepath.Base(one.Argv[0]) == "named-checkconf" && slices.Contains(one.Argv, "-t") { // it enters the server's chroot
		u.Capabilities = []uintptr{unix.CAP_SYS_CHROOT}
	}
	return u, known
}

// account returns the unit's user and groups. It reports false if the local files lack one of them.
func (s service) account() (subprocess.User, bool) {
	u, err := user.Lookup(s.get("User"))
	if err != nil {
		return subprocess.User{}, false
	}
	groups, err := u.GroupIds()
	if err != nil {
		return subprocess.User{}, false
	}
	gid := u.Gid
	if s.get("Group") != "" { // it replaces the user's primary group
		groups = slices.DeleteFunc(groups, func(id string) bool { return id == u.Gid })
	}
	for name := range strings.FieldsSeq(s.get("Group") + " " + s.get("SupplementaryGroups")) {
		g, err := user.LookupGroup(name)
		if err != nil {
			return subprocess.User{}, false
		}
		groups = append(groups, g.Gid)
		if name == s.get("Group") {
			gid = g.Gid
		}
	}
	return parseUser(u.Uid, gid, groups)
}

// processUser returns the identity of the main process. It reports false if the process has several
// user or group IDs: a setuid program has more rights than the user who chose its arguments.
func (s service) processUser() (subprocess.User, bool) {
	match := credentials().FindStringSubmatch(read(s.process("status")))
	if match == nil {
		return subprocess.User{}, false
	}
	uids, gids := slices.Compact(strings.Fields(match[1])), slices.Compact(strings.Fields(match[2]))
	if len(uids) != 1 || len(gids) != 1 {
		return subprocess.User{}, false
	}
	u, ok := parseUser(uids[0], gids[0], strings.Fields(match[3]))
	// In a user namespace of its own, a process can show any capability. So the unit must grant it too.
	ambient, _ := strconv.ParseUint(match[4], 16, 64)
	granted := strings.Fields(s.get("AmbientCapabilities"))
	for number, name := range capabilities {
		if ambient&(1<<number) != 0 && slices.Contains(granted, "cap_"+name) {
			u.Capabilities = append(u.Capabilities, uintptr(number))
		}
	}
	return u, ok
}

func parseUser(uid, gid string, groups []string) (subprocess.User, bool) {
	var ids []uint32
	for _, text := range append([]string{uid, gid}, groups...) {
		id, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return subprocess.User{}, false
		}
		ids = append(ids, uint32(id))
	}
	return subprocess.User{UID: ids[0], GID: ids[1], Groups: ids[2:]}, true
}

// foreign reports whether anyone but root and the test's user can change a file.
func foreign(path string, u subprocess.User) bool {
	return errors.Is(safefile.Trusted(path, u.UID), safefile.ErrForeign)
}
