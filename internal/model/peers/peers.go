// Package peers sorts hosts into groups that an update is likely to affect in the same way.
package peers

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/model/restart"
)

// Group names the services of a host that other machines can reach, such as "dovecot,postfix". Hosts
// without any are in the group "". It is a host's own claim, so by itself it must never widen a block or loosen a limit.
type Group string

const (
	// MaxGroups bounds what is kept for each update or rollout, because hosts may invent any number of groups.
	MaxGroups = 32
	// maxName bounds a group's name, in bytes.
	maxName = 120
)

// Of returns the group of a host that runs some services.
func Of(services []restart.Service) Group {
	var names []string
	for i := range services {
		if name := BaseName(services[i].Unit); services[i].Listens && !onEveryHost(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	group := strings.Join(slices.Compact(names), ",")
	if len(group) > maxName {
		group = fmt.Sprintf("%s...%08x", strings.ToValidUTF8(group[:maxName-len("...")-8], ""), crc32.ChecksumIEEE([]byte(group)))
	}
	return Group(group)
}

// BaseName returns "postgresql" for "postgresql@15-main.service".
func BaseName(unit string) string {
	name, _, _ := strings.Cut(strings.TrimSuffix(unit, ".service"), "@")
	return name
}

// onEveryHost reports whether a service says nothing about what its host is for.
func onEveryHost(name string) bool {
	return name == "ssh" || name == "sshd" || name == "user" || name == restart.Manager || strings.HasPrefix(name, "systemd-")
}

// Runs reports whether a unit is one of the services that make the group.
func (g Group) Runs(unit string) bool {
	return g != "" && slices.Contains(strings.Split(string(g), ","), BaseName(unit))
}

// Services returns the names of the group's services.
func (g Group) Services() []string { return strings.Split(string(g), ",") }

// String names the group for people.
func (g Group) String() string { return cmp.Or(string(g), "no network service") }

// Without returns the group of a host that runs the same services, except one.
func (g Group) Without(unit string) Group {
	names := slices.DeleteFunc(strings.Split(string(g), ","), func(name string) bool { return name == BaseName(unit) })
	return Group(strings.Join(names, ","))
}
