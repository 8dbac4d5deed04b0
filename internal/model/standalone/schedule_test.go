package standalone

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/pattern"
)

var schedules = map[string]string{
	"6am": "06:00", "noon": "12:00", "9:30 PM": "21:30", "daily 06:00": "06:00", "09:00 Tue": "Tue 09:00", "Tue, Thu at 9am": "Tue,Thu 09:00",
	"weekends 03:00": "Sun,Sat 03:00", "Fri-Mon 09:00": "Sun,Mon,Fri,Sat 09:00", "6am europe/paris": "06:00 Europe/Paris", "06:00 pm": "18:00",
	"2nd Tue 09:00": "Tue *-*-08..14 09:00", "Patch Tuesday + 2d 9am UTC": "Thu *-*-10..16 09:00 UTC", "last Fri 22:00": "Fri *-*~07/1 22:00",
	"1st,3rd Tue 09:00": "Tue *-*-01..07 09:00; Tue *-*-15..21 09:00", "5th Mon 09:00": "Mon *-*-29..31 09:00",
	// systemd's own syntax stays as it is.
	"06:00": "", "6:00": "", "Mon..Thu 09:00": "", "mon-fri 09:00:30 UTC": "", "Sat,Sun 02:00 Europe/Paris": "", "*-*-* 6,18:00": "",
	"daily": "", "Mon": "", "8..18:00": "", "9:00,30": "", "09:00:00,30": "", "Mon 12-25": "",
}

func TestCalendarEvents(t *testing.T) {
	for text, want := range schedules {
		if want == "" {
			want = text
		}
		if events, err := CalendarEvents(text); strings.Join(events, "; ") != want || err != nil {
			t.Errorf("%s: got %q, %v, want %s", text, events, err, want)
		}
	}
	// These have no calendar event, and must not turn into another time.
	for _, text := range []string{"last Fri + 3d 09:00", "4th Tue + 1d 09:00", "1st Mon - 1d 09:00", "Tue 09:00-17:00", "Tue 9", "06:00 +02:00", "2nd Tue"} {
		if events, _ := CalendarEvents(text); len(events) != 1 || events[0] != text {
			t.Errorf("%s: got %q", text, events)
		}
	}
}

func TestSystemdAcceptsTheCalendarEvents(t *testing.T) {
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		t.Skip(err)
	}
	for text := range schedules {
		events, _ := CalendarEvents(text)
		if out, err := exec.Command("systemd-analyze", append([]string{"calendar"}, events...)...).CombinedOutput(); err != nil {
			t.Errorf("%s: %v: %s", text, err, out)
		}
	}
}

func TestIdlePatterns(t *testing.T) {
	installed := pattern.Packages{Noun: "installed package", Names: []string{"linux-toy", "postgresql-15"}}
	for entry, end := range map[string]string{
		"Linux-Toy": "not even linux-toy", "postgresql": "not even postgresql-15", "linxu-toy": "did you mean linux-toy?", "/^xen/": "no installed package",
		"linux-*": "", "/^post/": "", "linux-": "",
	} {
		if got := strings.Join(patterns(t, entry).Idle("key", installed), "\n"); !strings.HasSuffix(got, end) || (got == "") != (end == "") {
			t.Errorf("%s: got %q, want the end %q", entry, got, end)
		}
	}
}
