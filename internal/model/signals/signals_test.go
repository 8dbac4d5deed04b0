package signals

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func site(name string, state State) Reading {
	return Reading{Subject: Subject{Kind: Answer, Unit: "nginx.service", Name: name}, State: state}
}

func names(all Readings) (names []string) {
	for _, r := range all {
		names = append(names, r.Name)
	}
	return names
}

func TestOnlyAChangeFromWorkingCounts(t *testing.T) {
	first := Readings{site("broken", Works), site("slow", Works), site("limited", Works), site("varies", Works), site("was down", Fails), site("gone", Works)}
	second := first.Updated(Readings{site("varies", Fails), site("was down", Works)})
	after := Readings{site("broken", Fails), site("slow", NotReady), site("limited", Unknown), site("varies", Fails), site("was down", Fails), site("new", Fails)}
	failing, notReady := Compare(Steady(first, second), after)
	if !slices.Equal(names(failing), []string{"broken"}) || !slices.Equal(names(notReady), []string{"slow"}) {
		t.Errorf("failing: %v, not ready: %v", names(failing), names(notReady))
	}
}

func TestSeen(t *testing.T) {
	after := Readings{
		{Subject: Subject{Kind: WayIn, Name: "sudo"}, State: Works},
		{Subject: Subject{Kind: NextStart, Unit: "app.service", Name: "configuration"}, State: Works},
		{Subject: Subject{Kind: Answer, Unit: "redis.service", Name: "ping"}},
		site("a", Works), site("b", Works),
	}
	s := SeenOf(after, []string{"app.service", "init.scope", "nginx.service", "redis.service"})
	if want := []string{"nginx.service: a, b", "sudo"}; !slices.Equal(s.Lines(), want) {
		t.Errorf("seen to work: %q, want %q", s.Lines(), want)
	}
	if want := []string{"app.service", "redis.service"}; !slices.Equal(s.Unchecked, want) {
		t.Errorf("unchecked: %q, want %q", s.Unchecked, want)
	}
	for i := range MaxSeen {
		after = append(after, site(fmt.Sprint(i), Works))
	}
	if s = SeenOf(after, nil); len(s.Working) != MaxSeen || s.More != 3 {
		t.Errorf("%d are listed, and %d more", len(s.Working), s.More)
	}
}

func TestSkip(t *testing.T) {
	php, sudo := Subject{Kind: Answer, Unit: "php8.2-fpm.service"}, Subject{Kind: WayIn, Name: "sudo"}
	for pattern, want := range map[string][2]bool{
		"*": {true, true}, "php*": {true, false}, "php8.2-fpm": {true, false}, "php8.2-fpm.service": {true, false},
		"way-in": {false, true}, "answer": {true, false}, "php8": {false, false},
	} {
		if got := [2]bool{Skip{pattern}.Has(php), Skip{pattern}.Has(sudo)}; got != want {
			t.Errorf("%s turns off %v, want %v", pattern, got, want)
		}
	}
	for _, bad := range []string{"", " ", "php["} {
		if (Skip{"nginx", bad}).Validate() == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}

func TestMistypedSkips(t *testing.T) {
	got := Skip{"way_in", "ngnix", "nginx", "php*", "jobs", "postgresql"}.Unmatched([]string{"nginx.service"})
	if len(got) != 2 || !strings.Contains(got[0], "way-in") || !strings.Contains(got[1], "nginx") {
		t.Errorf("got %q", got)
	}
	if (Skip{"nginx", " way-in"}).Validate() == nil {
		t.Error("an entry with a space, which can match nothing, is valid")
	}
}

func TestASiteWithoutAPageIsShownWithItsStatus(t *testing.T) {
	site := func(name, detail string) Reading {
		return Reading{Subject: Subject{Kind: Answer, Unit: "nginx.service", Name: name}}.With(Works, detail)
	}
	got := SeenOf(Readings{site("a", "status 200"), site("b", "status 401")}, nil).Lines()
	if len(got) != 1 || got[0] != "nginx.service: a, b (401)" {
		t.Errorf("got %q", got)
	}
}
