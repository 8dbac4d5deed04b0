package ui

import (
	"net/url"
	"reflect"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

func TestFormKeepsAFeedPolicy(t *testing.T) {
	const text = `name: kernel-cves
target: {live: latest, feed: debian, unused: 7d}
schedule: continuous
feed:
  minAge: 2d
  exploited: {minAge: 0s, urgency: emergency, deadline: 2d}
waves: [{size: 100%}]
unavailable: 5%
debt: {reboot: within 30d, kernel: installed}
`
	posted := url.Values{"policy": {text}}
	for _, f := range Read(text).fields() {
		posted.Set(valuePrefix+f.ID, f.Value)
		posted.Set(syncedPrefix+f.ID, f.Synced)
	}
	posted.Set(valuePrefix+"select", "env=prod")
	form := Submit(posted, nil)
	got, err := policy.Parse([]byte(form.YAML))
	want, _ := policy.Parse([]byte(text + "select: env=prod\n"))
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v, after changing one field:\n%s", err, form.YAML)
	}
}
