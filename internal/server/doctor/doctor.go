package doctor

import (
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
)

// Facts are what the checks go by.
type Facts struct {
	// Server is nil if none answers; Down says why then, and what to do.
	Server *api.Diagnostics
	Down   api.ErrorResponse
	// Here is what was found on the server's machine by the one who asks, nil from elsewhere.
	Here *Here
	Now  time.Time // by the clock of who asks
}

// Here is the server's machine as others than the server see it.
type Here struct {
	ClockKept bool      // by a time service
	Installed string    // the version of the afloat command
	Disk      *api.Disk // of a server that does not answer, else nil
}

// finding is what a check has come to. The zero value: there is nothing to go by.
type finding struct {
	says string
	do   string // what helps, "" if all is well
}

// check is one line of `afloat doctor`.
type check struct {
	name string
	look func(Facts) finding
}

// checks are in the order in which they are shown. To add one, write its function
// and name it here; what it goes by is measured in internal/server/web/httpapi/vitals.go.
func checks() []check {
	return []check{
		{"server", server},
		{"clock", clock},
		{"disk", disk},
		{"disk space", space},
		{"memory", memory},
		{"connections", connections},
		{"certificates", ofServer(certificates)},
		{"join tokens", ofServer(joinTokens)},
		{"API keys", ofServer(apiKeys)},
		{"legacy keys", ofServer(legacyKeys)},
		{"socket users", ofServer(legacySocketUsers)},
		{"reverts", ofServer(revertDefault)},
		{"cluster", ofServer(cluster)},
		{"servers", ofServer(servers)},
		{"feeds", ofServer(feeds)},
		{"audit trail", ofServer(trail)},
		{"identities", ofServer(identities)},
		{"agents", ofServer(agents)},
	}
}

// ofServer is a check that needs a server that answers.
func ofServer(look func(api.Diagnostics, time.Time) finding) func(Facts) finding {
	return func(f Facts) finding {
		if f.Server == nil {
			return finding{}
		}
		return look(*f.Server, f.Server.At)
	}
}

// Examine makes all checks for which there are facts.
func Examine(f Facts) []api.DoctorCheck {
	out := []api.DoctorCheck{}
	for _, c := range checks() {
		if found := c.look(f); found.says != "" {
			out = append(out, api.DoctorCheck{Name: c.name, OK: found.do == "", Says: found.says, Do: found.do})
		}
	}
	return out
}

func cluster(v api.Diagnostics, _ time.Time) finding {
	switch {
	case v.Cluster != "":
		return finding{v.Cluster, "check the NATS nodes and the servers' settings"}
	case v.Leader != "":
		return finding{says: "all NATS nodes are online and up to date"}
	}
	return finding{}
}

func servers(v api.Diagnostics, _ time.Time) finding {
	for _, s := range v.Servers {
		if s.Away {
			return finding{"the server at " + strings.Join(s.HTTPS, ", ") + " is offline", `run "systemctl status afloat" on that machine`}
		}
	}
	if len(v.Servers) == 0 {
		return finding{}
	}
	return finding{says: humanize.Count(len(v.Servers), "server") + " online, none offline"}
}
