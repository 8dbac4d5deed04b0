package wayin

import (
	"crypto/sha256"
	"encoding/hex"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// account is a local account. Sum changes with its entries in passwd and shadow, and with its groups.
type account struct {
	Name string `json:"name"`
	Sum  string `json:"sum"`
}

const (
	root              = "root"
	maxAdministrators = 3
	maxFileBytes      = 8 << 20
)

var (
	adminGroups = []string{"sudo", "wheel", "admin"}
	// plainName excludes the entries of NIS, and anything that a program could take for an option.
	plainName = lazy.Regexp(`^\w[\w.-]*$`)
)

// text returns a file's content, or "" if it cannot be read.
func (c Checker) text(name string) string {
	data, _ := safefile.Bytes(c.path(name), maxFileBytes) // what it would have named is not checked
	return string(data)
}

// glob returns the host's files that match some patterns.
func (c Checker) glob(patterns ...string) (names []string) {
	for _, pattern := range patterns {
		found, _ := filepath.Glob(c.path(pattern)) // a malformed pattern matches nothing
		for _, name := range found {
			names = append(names, path.Join("/", strings.TrimPrefix(name, c.Root)))
		}
	}
	return names
}

// table returns the rows of a file such as /etc/passwd that have a number of fields.
func (c Checker) table(name string, fields int) (rows [][]string) {
	for line := range strings.Lines(c.text(name)) {
		if row := strings.Split(strings.TrimSpace(line), ":"); len(row) == fields {
			rows = append(rows, row)
		}
	}
	return rows
}

var sudoersFiles = []string{"/etc/sudoers", "/etc/sudoers.d/*"}

// sudoers returns the users and the groups, with a % in front, for which a rule of sudo or a usual group makes an administrator.
func (c Checker) sudoers() map[string]bool {
	named := map[string]bool{}
	for _, group := range adminGroups {
		named["%"+group] = true
	}
	for _, file := range c.glob(sudoersFiles...) {
		for line := range strings.Lines(c.text(file)) {
			if words := strings.Fields(line); len(words) > 1 && strings.HasSuffix(words[len(words)-1], "ALL") {
				named[words[0]] = true
			}
		}
	}
	return named
}

// accounts returns root and the administrators who can log in, in the order of /etc/passwd. It asks no directory service.
func (c Checker) accounts(now time.Time) (all []account) {
	shadow, groupsOf, groupWithID := map[string][]string{}, map[string][]string{}, map[string]string{}
	for _, row := range c.table("/etc/shadow", 9) {
		shadow[row[0]] = row
	}
	for _, row := range c.table("/etc/group", 4) {
		groupWithID[row[2]] = row[0]
		for member := range strings.SplitSeq(row[3], ",") {
			groupsOf[member] = append(groupsOf[member], row[0])
		}
	}
	sudoers := c.sudoers()
	for _, row := range c.table("/etc/passwd", 7) {
		name, shell := row[0], path.Base(row[6])
		groups := append(groupsOf[name], groupWithID[row[3]])
		administers := sudoers[name] || slices.ContainsFunc(groups, func(group string) bool { return sudoers["%"+group] })
		logsIn := shell != "nologin" && shell != "false" && plainName().MatchString(name)
		if wanted := name == root || administers && logsIn; wanted && !expires(shadow[name], now) {
			sum := sha256.Sum256([]byte(strings.Join(slices.Concat(row, shadow[name], groups), ":")))
			all = append(all, account{name, hex.EncodeToString(sum[:8])})
		}
	}
	return all
}

// expires reports whether an account or its password has expired by tomorrow, given its row of /etc/shadow.
func expires(shadow []string, now time.Time) bool {
	field := func(i int) (days int64, set bool) {
		if shadow == nil {
			return 0, false
		}
		days, err := strconv.ParseInt(shadow[i], 10, 64)
		return days, err == nil && days >= 0
	}
	tomorrow := now.Unix()/(24*60*60) + 1
	changed, ages := field(2)
	maxAge, limited := field(4)
	end, ends := field(7)
	mustChange, tooOld, ended := changed == 0, limited && maxAge <= tomorrow-changed, ends && end <= tomorrow
	passwordExpires := ages && (mustChange || tooOld)
	return passwordExpires || ended
}

// few returns root and the first administrators.
func few(all []account) (chosen []account) {
	administrators := 0
	for _, a := range all {
		if a.Name != root {
			administrators++
		}
		if a.Name == root || administrators <= maxAdministrators {
			chosen = append(chosen, a)
		}
	}
	return chosen
}
