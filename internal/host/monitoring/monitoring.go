// Package monitoring finds the commands with which NRPE and Consul check this host's services, and turns one into a probe.
package monitoring

import (
	"context"
	"fmt"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/boot"
)

// Check is a check of the host's monitoring.
type Check struct {
	// Name is unique, such as nrpe-check_http, and is safe as a file's name.
	Name string `json:"name"`
	// User is the monitoring's account, which is never root.
	User string `json:"user,omitempty"`
	// Builtin is the same check as an entry of a policy's checks, such as "tcp: localhost:5432". It has no command then.
	Builtin string `json:"builtin,omitempty"`
	// args may have passwords.
	args    []string
	account account
}

// account is the user of a monitoring program.
type account struct {
	name, home string
	uid, gid   uint32
}

// Host reads the monitoring's configuration.
type Host struct {
	// Root is where the host's files are: "/".
	Root string
	// Ask runs systemctl.
	Ask boot.Runner
}

const (
	maxChecks    = 64
	maxFiles     = 256
	maxFileBytes = 1 << 20
)

var (
	unsafeInName = lazy.Regexp(`[^\w-]`)
	becomesRoot  = lazy.Regexp(`(^|[\s/;|&(])(sudo|doas|su|pkexec)(\s|$)`)
)

// Checks returns the checks that can be adopted, sorted by name. It leaves out what it cannot read.
func (h Host) Checks(ctx context.Context) []Check {
	all := slices.DeleteFunc(append(h.nrpeChecks(), h.consulChecks(ctx)...), func(c Check) bool {
		return becomesRoot().MatchString(strings.Join(c.args, " "))
	})
	for i, c := range all {
		all[i].Name, all[i].User = unsafeInName().ReplaceAllString(c.Name[:min(len(c.Name), 64)], "_"), c.account.name
	}
	slices.SortStableFunc(all, func(a, b Check) int { return strings.Compare(a.Name, b.Name) })
	all = slices.CompactFunc(all, func(a, b Check) bool { return a.Name == b.Name })
	return all[:min(len(all), maxChecks)]
}

// Script returns the probe that runs a check's command. NRPE and Consul both take the status 1 for a warning.
func (c Check) Script() string {
	words := []string{"setpriv", "--reuid=" + c.account.name, fmt.Sprint("--regid=", c.account.gid), "--init-groups", "--no-new-privs",
		"env", "-i", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=" + c.account.home, "USER=" + c.account.name}
	words = append(words, c.args...)
	for i, word := range words {
		words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return "#!/bin/sh\n# Written by \"afloat-agent adopt-check " + c.Name + "\". A warning (status 1) passes.\ncd /\n" +
		strings.Join(words, " ") + "\n[ $? -le 1 ]\n"
}

// unprivileged returns an account, unless it is missing, or has root's user or group.
func unprivileged(name string) (account, bool) {
	u, err := user.Lookup(name)
	if err != nil {
		if u, err = user.LookupId(name); err != nil {
			return account{}, false
		}
	}
	uid, _ := strconv.ParseUint(u.Uid, 10, 32) // 0 is refused
	gid, _ := strconv.ParseUint(u.Gid, 10, 32)
	return account{u.Username, u.HomeDir, uint32(uid), uint32(gid)}, uid != 0 && gid != 0
}

// read returns the text of a file that only root and some users control, or "".
func (h Host) read(name string, users ...uint32) string {
	name = filepath.Join(h.Root, name)
	if safefile.Trusted(name, users...) != nil {
		return ""
	}
	text, _ := safefile.Bytes(name, maxFileBytes) // its checks are not offered
	return string(text)
}

// filesIn returns the files of a directory that have one of some suffixes, sorted.
func (h Host) filesIn(dir string, suffixes ...string) (files []string) {
	names, _ := safefile.Names(filepath.Join(h.Root, dir), maxFiles) // a missing directory has none
	for _, name := range slices.Sorted(slices.Values(names)) {
		if slices.Contains(suffixes, filepath.Ext(name)) {
			files = append(files, filepath.Join(dir, name))
		}
	}
	return files
}
