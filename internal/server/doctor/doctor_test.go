package doctor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
)

var now = time.Date(2026, 12, 1, 9, 0, 0, 0, time.UTC)

// well is a server that lacks nothing.
func well() Facts {
	day := 24 * time.Hour
	return Facts{
		Server: &api.Diagnostics{
			Status: api.Status{Version: "v2", Hosts: 1000, Connected: 1000, Leader: "a", Servers: []api.Peer{{HTTPS: []string{"https://a"}}}}, At: now, Places: 16000,
			Disk:        api.Disk{Dir: "/state", Size: 100e9, Free: 50e9, FreeFiles: 1e6, SyncS: 0.001, WorstS: 0.01},
			Memory:      api.Memory{Used: 200e6, Left: 3e9, All: 4e9},
			Certificate: api.Validity{From: now.Add(-day), Until: now.Add(80 * day)},
			Authority:   api.Validity{From: now.Add(-day), Until: now.Add(7000 * day)},
			BehindS:     0.002, Agents: []api.HostCount{{What: "v2", Hosts: 1000}},
			Feeds:             []api.Feed{{Name: "main", State: api.FeedOK}},
			Tokens:            []api.CredentialLife{{ID: "t", From: now.Add(-day), Until: now.Add(80 * day)}},
			LegacySocketUsers: true, RevertDefault: api.RevertKeep, LegacyKeys: []api.CredentialLife{{ID: "k"}},
			Keys: []api.CredentialLife{{ID: "k", From: now.Add(-day), Until: now.Add(80 * day)}},
		},
		Here: &Here{ClockKept: true, Installed: "v2"}, Now: now,
	}
}

// ill are the names of the checks that want a person.
func ill(checks []api.DoctorCheck) (names []string) {
	for _, c := range checks {
		if !c.OK {
			names = append(names, c.Name)
		}
	}
	return names
}

func TestWell(t *testing.T) {
	found := Examine(well())
	if len(found) != len(checks()) || ill(found) != nil {
		t.Errorf("%d of %d checks were made: %+v", len(found), len(checks()), found)
	}
}

func TestIll(t *testing.T) {
	for name, c := range map[string]struct {
		harm func(*Facts)
		want string // the check that finds it
		says string
	}{
		"nothing decided":              {func(f *Facts) { f.Server.Held = "the disk is full" }, "server", "the disk is full"},
		"upgraded, not restarted":      {func(f *Facts) { f.Here.Installed = "v3" }, "server", "version v2 is running"},
		"clock not kept":               {func(f *Facts) { f.Here.ClockKept = false }, "clock", "not synchronized"},
		"clocks differ":                {func(f *Facts) { f.Here = nil; f.Now = now.Add(-time.Minute) }, "clock", "by 1m"},
		"silent disk":                  {func(f *Facts) { f.Server.Disk = api.Disk{Failure: "the disk is not responding"} }, "disk", "not responding"},
		"state in memory":              {func(f *Facts) { f.Server.Disk.Lost = "the next boot" }, "disk", "/state is not on persistent storage: it is lost with the next boot"},
		"slow disk":                    {func(f *Facts) { f.Server.Disk.SyncS = 0.04 }, "disk", "takes 40ms"},
		"disk that stops now and then": {func(f *Facts) { f.Server.Disk.WorstS = 2 }, "disk", "worst: 2s"},
		"full disk":                    {func(f *Facts) { f.Server.Disk.Free = 900e6 }, "disk space", "900 MB of 100.0 GB"},
		"no room for files":            {func(f *Facts) { f.Server.Disk.FreeFiles = 12 }, "disk space", "inodes are left: 12"},
		"little memory":                {func(f *Facts) { f.Server.Memory.Left = 300e6 }, "memory", "300 MB of 4.0 GB available"},
		"memory not known":             {func(f *Facts) { f.Server.Memory = api.Memory{} }, "memory", "cannot read"},
		"more hosts than places":       {func(f *Facts) { f.Server.Places = 1100 }, "connections", "limit: 1100"},
		"authority ends":               {func(f *Facts) { f.Server.Authority.Until = now.Add(30 * 24 * time.Hour) }, "certificates", "2026-12-31"},
		"clock was ahead at the start": {func(f *Facts) { f.Server.Authority.From = now.Add(time.Hour) }, "certificates", "not valid until"},
		"certificate of tomorrow":      {func(f *Facts) { f.Server.Certificate.From = now.Add(time.Hour) }, "certificates", "the server certificate is valid only from"},
		"server away":                  {func(f *Facts) { f.Server.Servers[0].Away = true }, "servers", "https://a is offline"},
		"trail stands":                 {func(f *Facts) { f.Server.Behind = "timeout" }, "audit trail", "timeout"},
		"trail is slow":                {func(f *Facts) { f.Server.BehindS = 3 }, "audit trail", "takes 3s"},
	} {
		f := well()
		c.harm(&f)
		found := Examine(f)
		if got := ill(found); !slices.Equal(got, []string{c.want}) {
			t.Errorf("%s: %q are ill, want %s", name, got, c.want)
			continue
		}
		at := slices.IndexFunc(found, func(x api.DoctorCheck) bool { return !x.OK })
		if !strings.Contains(found[at].Says, c.says) {
			t.Errorf("%s: it says %q, want %q in it", name, found[at].Says, c.says)
		}
	}
}

// TestWithoutServer: what can be said of the machine is said all the same.
func TestWithoutServer(t *testing.T) {
	f := Facts{Down: api.ErrorResponse{Error: "the server does not run", Hint: "start it"}, Now: now,
		Here: &Here{ClockKept: true, Disk: &api.Disk{Size: 100e9, Free: 100e6, FreeFiles: 1e6, SyncS: 0.001}}}
	found := Examine(f)
	if got := ill(found); !slices.Equal(got, []string{"server", "disk space"}) || len(found) != 4 {
		t.Errorf("%q are ill of %+v", got, found)
	}
	f.Here = nil // and nothing more from elsewhere
	if found := Examine(f); len(found) != 1 || found[0].Do != "start it" {
		t.Errorf("from elsewhere: %+v", found)
	}
}

func TestOlderAgentsAreFine(t *testing.T) {
	f := well()
	f.Server.Agents = []api.HostCount{{What: "v2", Hosts: 900}, {What: "v1", Hosts: 100}}
	found := Examine(f)
	if last := found[len(found)-1]; !last.OK || !strings.Contains(last.Says, "100 hosts on version v1") {
		t.Errorf("%+v", last)
	}
}
