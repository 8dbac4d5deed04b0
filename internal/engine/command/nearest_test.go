package command_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/cputest"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// A long selector is compared with a large fleet at once: hosts wait meanwhile.
func TestNobodyIsFoundQuickly(t *testing.T) {
	const n = 30_000
	hosts, terms := make([]fleet.Labels, n), make([]string, n)
	for i := range n {
		hosts[i] = fleet.Labels{"name": fmt.Sprint("web", i), "env": "prod"}
		terms[i] = fmt.Sprint("name=web", n-1-i)
	}
	sel, err := fleet.ParseSelector(strings.Join(terms, ",") + ",env=prdo")
	if err != nil {
		t.Fatal(err)
	}
	used := cputest.Used(t)
	for _, l := range hosts {
		if sel.Matches(l) {
			t.Fatalf("%v is selected", l)
		}
	}
	reason, hint := command.Nobody(sel, hosts)
	if reason != "no host matches env=prdo" || hint != "did you mean prod?" {
		t.Errorf("%s; %s", reason, hint)
	}
	if took := cputest.Used(t) - used; took > 10*time.Second {
		t.Errorf("it took %s of processor time", took)
	}
}
