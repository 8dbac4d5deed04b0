package eligible

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

var (
	now    = time.Date(2026, 11, 21, 9, 0, 0, 0, time.UTC)
	debian = packages.Platform{OS: "debian", Release: "12", Arch: "amd64"}
)

// listOf reads updates of the form NAME=VERSION[/SOURCE][,FLAG...]. Hosts have version 1. A list
// that begins with "ubuntu" is of that platform.
func listOf(text string) *packages.List {
	l := &packages.List{Platform: debian, Format: packages.Deb}
	for item := range strings.FieldsSeq(text) {
		if item == "ubuntu" {
			l.Platform.OS = item
			continue
		}
		flags := strings.Split(item, ",")
		exact, source, _ := strings.Cut(flags[0], "/")
		name, version, _ := strings.Cut(exact, "=")
		u := packages.Update{Package: packages.Package{Name: name, Arch: "all", Version: version}, Source: source, Installed: "1",
			Security: slices.Contains(flags, "security"), Held: slices.Contains(flags, "held")}
		if slices.Contains(flags, "new") {
			u.Installed = ""
		}
		l.Updates = append(l.Updates, u)
	}
	return l
}

// fleetOf has a host for each list. Lists were first seen a week ago, or an hour ago if they begin
// with "young". A host whose list begins with "offline" was last seen a week ago.
func fleetOf(lists []string) *inventory.Inventory {
	v := inventory.NewInventory()
	for i, text := range lists {
		id, seen := fleet.HostID(fmt.Sprint("h", i)), now.Add(-7*24*time.Hour)
		text, young := strings.CutPrefix(text, "young")
		text, offline := strings.CutPrefix(text, "offline")
		if young {
			seen = now.Add(-time.Hour)
		}
		l := listOf(text)
		v.Enrol(id, string(id), nil, fleet.ModeAct)
		v.Report(wire.Report{Host: id, Boot: "b", Updates: wire.Updates{Digest: l.Digest(), List: l}}, seen)
		defer func() {
			if v.Host(id).Heard = now; offline {
				v.Host(id).Heard = seen
			}
		}()
	}
	return v
}

func describe(r Result) string {
	var parts []string
	for _, set := range r.Sets {
		parts = append(parts, fmt.Sprint(set.Platform.OS, set.Packages, set.Dependencies))
	}
	for _, o := range r.Omitted {
		parts = append(parts, fmt.Sprint(string(o.Code)+" ", o.Packages))
	}
	return strings.Join(parts, "; ")
}

func TestFreeze(t *testing.T) {
	for name, c := range map[string]struct {
		policy   string
		lists    []string
		reverted []string
		want     string
	}{
		"security, and the rest as dependencies": {"security}", []string{"a=2,security b=2 c=2,new"}, nil, "debian[a=2] [b=2 c=2]"},
		"every offered version":                  {"all}", []string{"a=2", "a=2", "a=9"}, nil, "debian[a=2 a=9] []"},
		"versions are in the order of dpkg":      {"all}", []string{"a=9", "a=10", "a=10~rc1"}, nil, "debian[a=9 a=10~rc1 a=10] []"},
		"an unwanted version decides nothing":    {"security}", []string{"a=9", "a=9,held", "a=2,security"}, nil, "debian[a=2] [a=9]"},
		"offline hosts have no vote":             {"all}", []string{"offline a=2 b=2", "offline a=2", "a=3"}, nil, "debian[a=3] []"},
		"one set per platform":                   {"all}", []string{"ubuntu a=3", "a=2"}, nil, "debian[a=2] []; ubuntu[a=3] []"},
		"a source goes together":                 {"security}", []string{"lib=2/s,security tool=2/s"}, nil, "debian[lib=2 tool=2] []"},
		"each version has its binaries":          {"all}", []string{"lib=2/s", "lib=2/s tool=2/s", "lib=3/s tool=3/s"}, nil, "debian[lib=2 lib=3 tool=2 tool=3] []"},
		"a name brings its source":               {"[lib]}", []string{"lib=2/s other=2 tool=2/s"}, nil, "debian[lib=2 tool=2] [other=2]"},
		"a version is taken as given":            {"[lib=2]}\npackages: {minAge: 2d}", []string{"young lib=3/s tool=3/s"}, nil, "debian[lib=2 tool=2] []"},
		"minAge":                                 {"all}\npackages: {minAge: 2d}", []string{"a=2", "young a=2 b=2"}, nil, "debian[a=2] [b=2]; package-too-new [b=2]"},
		"a binary is as old as its source":       {"all}\npackages: {minAge: 2d}", []string{"lib=2/s", "young lib=2/s tool=2/s"}, nil, "debian[lib=2 tool=2] []"},
		"an exclusion takes its source along":    {"all}\npackages: {exclude: ['pg-*']}", []string{"a=2 libpq=2/pg pg-15=2/pg pg-16=2,new"}, nil, "debian[a=2] []; package-excluded [libpq=2 pg-15=2]"},
		"the server is left out":                 {"all}", []string{"afloat=2/s afloat-agent=2/s"}, nil, "debian[afloat-agent=2] []; package-excluded [afloat=2]"},
		"unless it is named":                     {"[afloat]}", []string{"afloat=2"}, nil, "debian[afloat=2] []"},
		"held on some or all hosts":              {"all}", []string{"a=2,held b=2,held", "a=2"}, nil, "debian[a=2] []; package-held [b=2]"},
		"a reverted set is dropped":              {"all}", []string{"a=2 b=2 c=2"}, []string{"a=2 b=2"}, "debian[c=2] []; package-blocked [a=2 b=2]"},
		"a newer version frees only itself":      {"all}", []string{"a=3 b=2"}, []string{"a=2 b=2"}, "debian[a=3] []; package-blocked [b=2]"},
		"overlapping reverted sets":              {"all}", []string{"a=2 b=2 c=2"}, []string{"a=2 b=2", "b=2 c=2"}, "package-blocked [a=2 b=2 c=2]"},
		"a block holds on every platform":        {"all}", []string{"a=2"}, []string{"ubuntu a=2"}, "package-blocked [a=2]"},
	} {
		p, err := policy.Parse([]byte("name: x\nwaves: [{size: 100%}]\ntarget: {packages: " + c.policy + "\n"))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		s := state.New()
		for _, text := range c.reverted {
			l := listOf(text)
			set := &packages.Set{Platform: l.Platform}
			for _, u := range l.Updates {
				set.Packages = append(set.Packages, u.Package)
			}
			s.BadTargets[text] = state.Bad{Rollout: "r1", Set: set}
		}
		for range 5 { // map order must not matter
			if got := describe(Of(s, fleetOf(c.lists), p, now)); got != c.want {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
				break
			}
		}
	}
}
