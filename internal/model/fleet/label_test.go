package fleet

import (
	"slices"
	"strings"
	"testing"
)

func TestLabelsCheck(t *testing.T) {
	if err := (Labels{"os": "22.10", "example.org/team": "a_b-c", "gpu": "", "load": "90%"}).Check(); err != nil {
		t.Error(err)
	}
	for _, l := range []Labels{{"tier": "rc,service=db"}, {"owner": "bob@example.org"}, {"team": "R&D"}, {"a": strings.Repeat("x", 64)}, {" a": "b"}} {
		if l.Check() == nil {
			t.Errorf("%v is accepted", l)
		}
	}
}

func TestWarnings(t *testing.T) {
	hosts := slices.Values([]Labels{{"service": "db", "env": "prod"}, {"service": "web"}})
	for selector, want := range map[string]string{
		"":                      "",
		"service!=db,env":       "",
		"service!=cache":        "warning: selector term service!=cache spares no host with service=cache: hosts have db, web",
		"service notin (db,DB)": "",
		"Service!=db":           "warning: selector term Service!=db ignores the label service, which differs only in case",
		"service!=DB":           "warning: selector term service!=DB ignores service=db, which differs only in case",
		"service in (web,Db)":   "warning: selector term service in (web,Db) ignores service=db, which differs only in case",
		"servce notin (a,b)":    "warning: selector term servce notin (a,b) excludes no host: none has the label servce; did you mean service?",
		"!db":                   "warning: selector term !db excludes no host: none has the label db; did you mean service!=db?",
		"service!=wbe":          "warning: selector term service!=wbe spares no host with service=wbe: hosts have db, web; did you mean web?",
		"service in (db,wbe)":   "warning: selector term service in (db,wbe): no host has service=wbe; did you mean web?",
		"service in (db,cache)": "",
		"!gpu":                  "warning: selector term !gpu excludes no host: none has the label gpu",
	} {
		s, err := ParseSelector(selector)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(Warnings([]Selector{s, s}, hosts), "\n"); got != want {
			t.Errorf("%s: got %q, want %q", selector, got, want)
		}
	}
}
