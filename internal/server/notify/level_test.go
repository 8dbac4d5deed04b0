package notify

import (
	"fmt"
	"strings"
	"testing"
)

func TestTheSettingDecidesTheLevel(t *testing.T) {
	const hook = "https://example.org/a+secret"
	for _, c := range []struct {
		released, leveled, refusal string
		want                       Level
	}{
		{released: hook, want: Released},
		{released: hook + " " + hook, want: Released},
		{leveled: hook, want: Summaries},
		{leveled: "All+" + hook, want: All},
		{leveled: "attention+" + hook, want: Attention},
		{leveled: "loud+" + hook, refusal: "expected attention, summaries, runs or all"},
		{leveled: "all+alertmanager:" + hook, refusal: "gets only alerts"},
		{released: "all+" + hook, refusal: `move that destination to "notifications"`},
		{released: hook, leveled: "runs+" + hook, refusal: "given twice"},
	} {
		channels, _, err := Options{}.Channels(strings.Fields(c.released), strings.Fields(c.leveled))
		if text := fmt.Sprint(err); (err != nil) != (c.refusal != "") || !strings.Contains(text, c.refusal) || strings.Contains(text, "secret") {
			t.Errorf("%+v: got the error %v", c, err)
		}
		if plain, _ := Parse(hook); err == nil && (channels[0].Level != c.want || channels[0].ID != plain.ID) {
			t.Errorf("%+v: got level %d and ID %s", c, channels[0].Level, channels[0].ID)
		}
	}
}
