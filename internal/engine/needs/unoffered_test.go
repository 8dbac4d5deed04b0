package needs

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// exposed returns a Debian host with sudo 1, whose fix in version 2 no source offers.
func exposed(t *testing.T, exploited bool) Situation {
	t.Helper()
	now := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	sources := []string{`{"sudo": {"CVE-2026-0001": {"releases": {"bookworm": {"status": "resolved", "fixed_version": "2", "urgency": "low"}}}}}`}
	if exploited {
		sources = append(sources, `{"catalogVersion": "1", "dateReleased": "2026-12-01T00:00:00Z", "vulnerabilities": [{"cveID": "CVE-2026-0001"}]}`)
	}
	var b advisory.Builder
	for _, text := range sources {
		if err := b.AddJSON(strings.NewReader(text), now); err != nil {
			t.Fatal(err)
		}
	}
	data, err := b.Data(now)
	if err != nil {
		t.Fatal(err)
	}
	on := packages.Platform{OS: "debian", Release: "12"}
	return Situation{Common: Common{Advisories: data, Now: now}, List: inventory.DatedList{List: &packages.List{Platform: on, Format: packages.Deb}},
		Host: Host{Release: "debian 12", Installed: &packages.Installed{Platform: on, Groups: []packages.Group{{Releases: []packages.Release{"sudo=1"}}}}}}
}

func accepting(subject string) []*Acceptance {
	return []*Acceptance{{Acceptance: state.Acceptance{Subject: subject}}}
}

func TestUnofferedFixWaitsForARefresh(t *testing.T) {
	for _, behind := range []bool{false, true} {
		s := exposed(t, false)
		s.ListsBehind = behind
		if all, _ := Assess(s); len(all) != 1 || all[0].Code != reason.FixNotOffered || all[0].State != Stuck || all[0].Attention == behind {
			t.Errorf("with lists behind %t: %+v", behind, all)
		}
	}
}

func TestOnlyItsOwnAcceptanceSilencesAnExploitedCVE(t *testing.T) {
	for _, held := range []bool{false, true} {
		for subject, urgent := range map[string]bool{"other": true, "sudo": true, "cve-2026-0001": false} {
			s := exposed(t, true)
			if s.Acceptances = accepting(subject); held {
				s.List.Updates = []packages.Update{{Package: packages.Package{Name: "sudo", Version: "2"}, Installed: "1", Held: true}}
				s.List.NeededSince, s.Security = []time.Time{s.Now}, []bool{true}
			}
			if all, _ := Assess(s); len(all) != 1 || all[0].Urgent() != urgent {
				t.Errorf("held %t, with %s accepted: %+v", held, subject, all)
			}
		}
	}
}

func TestEndOfLifeIsAnnounced(t *testing.T) {
	const day = 24 * time.Hour
	for left, want := range map[time.Duration]reason.Code{91 * day: "", 90 * day: reason.EndOfLifeSoon, 0: reason.EndOfLife} {
		s := exposed(t, false)
		s.SupportEnd = s.Now.Add(left)
		var got reason.Code
		for _, c := range s.Concerns() {
			got += c.Code
		}
		if got != want {
			t.Errorf("%s before the end: got %q, want %q", left, got, want)
		}
	}
}

func TestAcceptingAConcernLeavesTheNeed(t *testing.T) {
	for subject, concerns := range map[string]int{"package-end-of-life:sudo": 0, "package-end-of-life": 0, "sudo": 1, "package-end-of-life:other": 1} {
		s := exposed(t, false)
		s.Installed.Ending, s.Acceptances = []packages.Ending{{Source: "sudo", Day: "2026-01-01"}}, accepting(subject)
		if all, _ := Assess(s); len(s.Concerns()) != concerns || (all[0].State == Accepted) != (subject == "sudo") {
			t.Errorf("with %s accepted: concerns %v, needs %+v", subject, s.Concerns(), all)
		}
	}
}

func TestPartialFixIsAConcern(t *testing.T) {
	s := exposed(t, false)
	s.PartialFix = "copy-fail"
	if got := s.Concerns(); len(got) != 1 || got[0].Name() != "partial-fix:copy-fail" || !IsConcern(got[0].Code) {
		t.Errorf("concerns %v", got)
	}
}
