package signals

import (
	"slices"
	"testing"
)

func TestSeenNamesTheSkippedTestsOfRestartedServices(t *testing.T) {
	after := Readings{
		{Subject: Subject{NextStart, "passed.service", Configuration}, State: Works},
		{Subject: Subject{NextStart, "passed.service", "/usr/bin/static"}},
		{Subject: Subject{NextStart, "skipped.service", Configuration}},
		{Subject: Subject{NextStart, "untouched.service", Configuration}},
	}
	if got := SeenOf(after, []string{"other.service", "passed.service", "skipped.service"}).Untested; !slices.Equal(got, []string{"skipped.service"}) {
		t.Errorf("got %q", got)
	}
}
