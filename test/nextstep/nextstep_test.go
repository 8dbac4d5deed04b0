package nextstep

import (
	"testing"

	"github.com/afloat-project/afloat/api"
)

func TestJudge(t *testing.T) {
	step := Step{"afloat fix reboot", api.HostSample{Count: 2, Names: []string{"a", "b"}}}
	for _, c := range []struct {
		exit   int
		hosts  string
		passes bool
	}{
		{0, `{"count": 2, "names": ["a", "b"]}`, true},
		{0, `{"count": 3, "names": ["a", "b"]}`, false},
		{0, `{"count": 1, "names": ["c"]}`, false},
		{1, `{}`, false},
		{2, `{}`, false},
	} {
		if err := step.Judge(c.exit, `{"steps": [{"hosts": `+c.hosts+`}]}`); (err == nil) != c.passes {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
