package flags

import (
	"maps"
	"testing"

	"github.com/spf13/pflag"
)

func TestCommaInAMappingStartsNoNewEntry(t *testing.T) {
	set := pflag.NewFlagSet("", pflag.ContinueOnError)
	got := set.StringToString("roles", nil, "")
	err := read([]byte(`roles: {dba: 'operator:service=db,team=admin', 'Smith, Ann': viewer, sre: 'operator:env in (a,b)', q: 'a="b"'}`), set)
	want := map[string]string{"dba": "operator:service=db,team=admin", "Smith, Ann": "viewer", "sre": "operator:env in (a,b)", "q": `a="b"`}
	if err != nil || !maps.Equal(*got, want) {
		t.Errorf("got %q, %v", *got, err)
	}
}
