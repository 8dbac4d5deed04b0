package web

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
)

// timestamp matches RFC 3339, and humanize.Time in UTC.
var timestamp = regexp.MustCompile(`\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z| UTC|[+-]\d\d:\d\d)`)

// timesOnlyInText returns the sentences of a JSON document with a time that no field has by itself.
func timesOnlyInText(t *testing.T, document []byte) (sentences []string, mentioned int) {
	t.Helper()
	var texts []string
	fields := map[int64]bool{}
	for dec := json.NewDecoder(bytes.NewReader(document)); ; {
		token, err := dec.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		must(t, err)
		text, _ := token.(string)
		if at, err := time.Parse(time.RFC3339, text); err == nil {
			fields[at.Unix()] = true
		} else {
			texts = append(texts, text)
		}
	}
	for _, text := range texts {
		for _, stamp := range timestamp.FindAllString(text, -1) {
			mentioned++
			if at, _ := time.Parse(time.RFC3339, strings.NewReplacer(" UTC", "Z", " ", "T").Replace(stamp)); !fields[at.Unix()] {
				sentences = append(sentences, text)
			}
		}
	}
	return sentences, mentioned
}

func TestTimesInTextHaveFields(t *testing.T) {
	t.Parallel()
	if missing, _ := timesOnlyInText(t, []byte(`{"eta": "done at 2026-01-02T03:04:05Z", "started": "2026-01-01T00:00:00Z"}`)); len(missing) != 1 {
		t.Fatalf("the check misses a time without a field: %q", missing)
	}
	f := newFleet(t)
	check := func(paths ...string) {
		t.Helper()
		for _, path := range paths {
			body := call[json.RawMessage](f.caller, "GET "+path, nil)
			if missing, mentioned := timesOnlyInText(t, body); len(missing) > 0 || mentioned == 0 {
				t.Errorf("%s mentions %d times; no field for %q in %s", path, mentioned, missing, body)
			}
		}
	}
	f.run("web1", "web")
	f.run("web2", "web")
	f.publish("fix")
	f.start("fix", "fix", "team=web")
	var r api.Rollout
	polltest.Until(t, "the canary's soak", func() bool {
		r = call[api.Rollout](f.caller, "GET /v1/rollouts/r1", nil)
		return r.Waves[0].State == api.WaveSoaking
	})
	if soak := r.Waves[0].SoakUntil; soak.Before(r.Started.Add(time.Hour)) || r.ETAOver.Before(soak.Add(-time.Minute)) {
		t.Errorf("started %s, soak until %s, over %s", r.Started, soak, r.ETAOver)
	}
	check("/v1/rollouts/r1", "/v1/rollouts/one?id=r1", "/v1/audit/head")
	for _, m := range call[[]api.RolloutHost](f.caller, "GET /v1/rollouts/r1/hosts", nil) {
		if m.Seen.IsZero() {
			t.Errorf("%s was never seen", m.Name)
		}
		if m.Phase == api.HostSoaking {
			check("/v1/hosts/" + m.Name + "/explanation")
		}
	}
	call[api.StopResult](f.caller, "POST /v1/stop", `{"reason": "drill"}`)
	check("/v1/status", "/v1/now", "/v1/vitals", "/v1/rollouts", "/v1/rollouts/r1", "/v1/hosts/web1/explanation", "/v1/hosts/web2/explanation")
	if r := call[api.Rollout](f.caller, "GET /v1/rollouts/r1", nil); !r.ETADone.IsZero() {
		t.Errorf("a stopped rollout has the ETA %s", r.ETADone)
	}
	call[api.StopResult](f.caller, "POST /v1/resume", `{"reason": "done"}`)
	f.join("old", "db")
	check("/v1/hosts/" + call[api.RevokeHostResult](f.caller, "POST /v1/hosts/old/revoke", nil).Host + "/explanation")
}
