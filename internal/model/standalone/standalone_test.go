package standalone

import (
	"fmt"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
)

func patterns(t *testing.T, texts ...string) (all Patterns) {
	t.Helper()
	for _, text := range texts {
		p, err := ParsePattern(text)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
	return all
}

func TestChoose(t *testing.T) {
	update := func(name, installed, version string, security bool) packages.Update {
		return packages.Update{Package: packages.Package{Name: name, Arch: "all", Version: version}, Installed: installed, Security: security, Held: name == "held"}
	}
	list := &packages.List{Updates: []packages.Update{
		update("bad", "1", "2", true), update("held", "1", "2", true), update("libnew", "", "1", false),
		update("ssl", "1", "3", true), update("tzdata", "1", "2", false),
	}}
	fromOrigins := []packages.Update{update("ssl", "1", "2", true), update("tzdata", "1", "2", false)}
	for want, c := range map[string]struct {
		Selection
		fromOrigins []packages.Update
	}{
		"[ssl=3] [libnew=1 tzdata=2] [bad=2] [held=2] [tzdata=2]": {Selection{Updates: SecurityUpdates}, nil},
		"[ssl=3 tzdata=2] [libnew=1] [bad=2] [held=2] []":         {Selection{Updates: SecurityUpdates}, fromOrigins},
		"[ssl=2 tzdata=2] [] [] [] [bad=2 held=2]":                {Selection{Updates: OriginUpdates}, fromOrigins},
		"[tzdata=2] [] [bad=2] [held=2 ssl=3] []":                 {Selection{Updates: AllUpdates, Exclusions: Exclusions{Exclude: patterns(t, "lib*", "/^s+l$/", "tz")}}, nil},
		"[ssl=3] [] [] [bad=2 held=2 tzdata=2] []":                {Selection{Updates: AllUpdates, Exclusions: Exclusions{Only: patterns(t, "ss?")}}, nil},
	} {
		choice := c.Choose(list, c.fromOrigins, func(u *packages.Update) bool { return u.Name == "bad" })
		if got := fmt.Sprint(choice.Set.Packages, choice.Set.Dependencies, choice.Blocked, choice.Held, choice.Unselected); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	if choice := (Selection{Updates: OriginUpdates}).Choose(list, nil, nil); choice.Set != nil {
		t.Errorf("selected %v without an origin", choice.Set)
	}
}

func TestOrigins(t *testing.T) {
	archive := Archive{Origin: "Acme, Inc.", Suite: "stable/updates", Codename: "bookworm-security", Site: "apt.example.com"}
	for origin, want := range map[Origin]bool{
		`o=Acme\, Inc., a=*`: true, "n=${distro_codename}-security": true, "n=${distro_codename}": false,
		"site=*.example.com,l=": true, "site=*.example.com,l=x": false, "suite=[!s]*": false, "o=acme*": false,
	} {
		if got := (Selection{Origins: []Origin{origin}}).Allows(archive, "bookworm"); got != want || origin.Validate() != nil {
			t.Errorf("%s: got %v, %v", origin, got, origin.Validate())
		}
	}
	for _, origin := range []Origin{"", "Debian", "o=x,v=12", "o=${distro_id}", "o=[a"} {
		if origin.Validate() == nil {
			t.Errorf("accepted %q", origin)
		}
	}
}

func TestWindow(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 3, 28, 2, 30, 0, 0, berlin) // the Saturday before summer time
	for text, want := range map[string]string{
		"02:00":           "true 28 02:00 1h0m0s 02:00:00",
		"01:30":           "false 29 01:30 1h0m0s 01:30:00",
		"Fri 22:00-03:00": "true 27 22:00 5h0m0s Fri 22:00:00",
		"Sun 02:00":       "false 05 02:00 1h0m0s Sun 02:00:00",
		"weekends":        "true 28 00:00 24h0m0s Sun,Sat 00:00:00",
		"Always":          "true 28 00:00 24h0m0s 00:00:00",
		"always":          "true 28 00:00 24h0m0s 00:00:00",
	} {
		w, err := ParseWindow(text)
		from, to := w.Next(now)
		if got := fmt.Sprintf("%v %s %v %s", w.Open(now), from.Format("02 15:04"), to.Sub(from), w.Calendar()); got != want || err != nil {
			t.Errorf("%s: got %s, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "true", "25:00", "02:00 UTC", "Sun UTC", "T"} {
		if w, err := ParseWindow(text); err == nil || w.Open(now) {
			t.Errorf("accepted %q", text)
		}
	}
}

func TestThen(t *testing.T) {
	s, now := Defaults(), time.Unix(0, 0)
	got := []packages.Then{s.Then(now, false)}
	s.Reboot, s.RebootWithUsers = always(), false
	got = append(got, s.Then(now, false), s.Then(now, true))
	s.Restart = false
	if text := fmt.Sprint(append(got, s.Then(now, false))); text != "[restart restart-or-reboot restart nothing]" {
		t.Error(text)
	}
}

func TestSpares(t *testing.T) {
	rules, owners := restart.Rules{Excluded: []string{"/^(mysql|mariadb)/"}}, []string{"mariadb-server"}
	if !Spares(rules, &restart.Service{Owners: owners}) {
		t.Error("the service of an excluded package is restarted")
	}
	if Spares(rules, &restart.Service{Owners: owners, Always: true}) || Spares(rules, &restart.Service{Owners: []string{"nginx"}}) {
		t.Error("too many services are spared")
	}
}

func TestAnExpressionNeedsItsSlashes(t *testing.T) {
	for text, valid := range map[string]bool{"linux-.*": false, "php-.*-dev": false, "python3.*": true, "/linux-.*/": true} {
		if _, err := ParsePattern(text); (err == nil) != valid {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestMeantOrigin(t *testing.T) {
	archives := []Archive{{Origin: "Debian", Label: "Debian"}, {Origin: "Debian", Label: "Debian-Security", Codename: "bookworm-security"}}
	for origin, want := range map[Origin]string{
		"o=debian,l=Debian-Securty,n=${distro_codename}-*": "did you mean o=Debian,l=Debian-Security,n=${distro_codename}-*?", "o=UbuntuESM": "",
	} {
		if got := origin.Meant(archives, "bookworm"); got != want {
			t.Errorf("%s: got %q, want %q", origin, got, want)
		}
	}
}
