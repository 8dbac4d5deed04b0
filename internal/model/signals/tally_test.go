package signals

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

var updated = time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)

// eventsOf reads words such as "+alice@home", one for every 10 seconds: + passes, - fails, and ! retracts the pass before it.
// "+:600" has a size.
func eventsOf(kind Kind, script string, at time.Time) (all []Event) {
	for word := range strings.FieldsSeq(script) {
		e := Event{Subject: Subject{Kind: kind, Unit: "a.service", Name: "x"}, Outcome: Outcome(strings.IndexByte("+-!", word[0]))}
		client, size, _ := strings.Cut(word[1:], ":")
		e.User, e.From, _ = strings.Cut(client, "@")
		_, _ = fmt.Sscan(size, &e.Size) // most have none
		if e.Outcome != Retracted {
			at = at.Add(10 * time.Second)
		}
		e.At = at
		all = append(all, e)
	}
	return all
}

func baselineOf(kind Kind, script string) Tallies {
	var b Baseline
	for _, e := range eventsOf(kind, script, updated.Add(-time.Hour)) {
		b.Add(e)
	}
	return b.Steady()
}

func counted(all Tallies, events []Event) Tallies {
	all, count := all.Counting(updated)
	for _, e := range events {
		count(e)
	}
	return all
}

func details(all Tallies) (text string) {
	for _, f := range all.Findings() {
		text += f.Detail
	}
	return text
}

func manyUsers(n int) (script string) {
	for i := range n {
		script += fmt.Sprintf(" +u%d@a%d", i, i)
	}
	return script
}

func TestFindings(t *testing.T) {
	twoSites := strings.Repeat("+:600 +:9000 ", 5)
	for name, c := range map[string]struct {
		kind                Kind
		before, after, want string
	}{
		"a path fails":                 {Requests, "+ +", "- - -", "3 requests failed and none passed; 2 passed before"},
		"it passes once":               {Requests, "+ +", "- - - + -", ""},
		"it fails twice":               {Requests, "+ +", "- -", ""},
		"it has always failed":         {Requests, "- -", "- - - -", ""},
		"it is new":                    {Requests, "", "- - - -", ""},
		"it varied":                    {Requests, "+ - + +", "- - -", ""},
		"it had just begun to fail":    {Requests, strings.Repeat("+ ", 30) + "-", "- - -", ""},
		"it failed in a deployment":    {Requests, "- " + strings.Repeat("+ ", 10), "- - -", "3 requests failed and none passed; 10 passed before"},
		"one of two sites fails":       {Requests, twoSites, "+:610 - +:600 - -", "3 requests failed, and one of the sites with this path no longer answers; all 10 passed before"},
		"both sites answer":            {Requests, twoSites, "+:600 - - - +:9100", ""},
		"one site has no visitor":      {Requests, twoSites, "+:600 +:600", ""},
		"a job fails":                  {Jobs, "+", "-", "1 run failed and none passed; 1 passed before"},
		"a job varied":                 {Jobs, "- " + strings.Repeat("+ ", 20), "-", ""},
		"a job passes first":           {Jobs, "+", "+ -", ""},
		"a user fails":                 {Logins, "+al@a", "-al@a -al@a -al@a", "3 logins of 1 user failed and none passed; 1 passed before"},
		"some users fail":              {Logins, "+al@a +bo@b +cy@c", "+al@a -bo@b -cy@c -bo@b", "3 logins of 2 users failed and none passed; 2 passed before; 1 other user can log in"},
		"others try a user's name":     {Logins, "+root@a", "-root@x -root@y -root@x -root@x", ""},
		"others tried it before":       {Logins, "-root@x +root@a -root@x", "-root@a -root@a -root@a", "3 logins of 1 user failed and none passed; 1 passed before"},
		"unknown users fail":           {Logins, "+al@a", "-x@a -y@a -z@a -x@x", ""},
		"a user passes elsewhere":      {Logins, "+al@a +al@b", "-al@a -al@a -al@a +al@c", ""},
		"one of many has a new secret": {Logins, manyUsers(12) + " +al@a", manyUsers(12) + " -al@a -al@a -al@a", ""},
		"the log omits the name":       {Logins, "+al@a", "-@a -@x -@a -@a", "3 logins of 1 user failed and none passed; 1 passed before"},
		"sessions do not start":        {Logins, "+al@a", "+al@a !al !al +al@a !al +al@a !al", "3 logins of 1 user failed and none passed; 1 passed before"},
		"sessions never started":       {Logins, "+al@a !al", "+al@a !al +al@a !al +al@a !al", ""},
	} {
		if got := details(counted(baselineOf(c.kind, c.before), eventsOf(c.kind, c.after, updated))); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyTimelyEventsCount(t *testing.T) {
	burst := eventsOf(Requests, "- - - -", updated)
	for i := range burst {
		burst[i].At = updated
	}
	late := updated.Add(2 * showsWithin)
	for name, c := range map[string]struct {
		kind   Kind
		events []Event
		finds  bool
	}{
		"a burst":                {Requests, burst, false},
		"days later":             {Requests, eventsOf(Requests, "- - -", late), false},
		"a job days later":       {Jobs, eventsOf(Jobs, "-", late), true},
		"after a buffered pass":  {Requests, eventsOf(Requests, "+ - - -", updated.Add(-15*time.Second)), true},
		"with buffered failures": {Requests, eventsOf(Requests, "- - -", updated.Add(-time.Minute)), false},
	} {
		if got := details(counted(baselineOf(c.kind, "+"), c.events)); (got != "") != c.finds {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestTalliesAcrossUpdates(t *testing.T) {
	after := func(kind Kind, before, script string) Tallies {
		return counted(baselineOf(kind, before), eventsOf(kind, script, updated))
	}
	if next := Tallies(nil).Replacing(after(Requests, "+", "- - -")).Renewed(); details(next) == "" {
		t.Error("the next update has ended a finding")
	}
	if next := Tallies(nil).Replacing(after(Jobs, "+", "")).Renewed(); len(next) != 1 {
		t.Error("the next update has dropped a job that is still due")
	}
	// Without the others' passes, the one user would be all who have tried.
	if next := after(Logins, manyUsers(12)+" +al@a", manyUsers(12)+" -al@a -al@a -al@a").Renewed(); details(next) != "" {
		t.Errorf("the next update has made a finding: %s", details(next))
	}
	passed := after(Requests, "+", "+ +").Renewed()
	if got := details(counted(passed, eventsOf(Requests, "- - -", updated.Add(time.Minute)))); !strings.HasSuffix(got, "2 passed before") {
		t.Errorf("passes before the next update: %q", got)
	}
}
