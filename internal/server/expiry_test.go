package server

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/identity"
)

func TestExpiringCredentialsNeedAttention(t *testing.T) {
	const day = 24 * time.Hour
	s := start(t, t.TempDir(), nil)
	created := time.Now().Add(-80 * day)
	for _, name := range []string{"ci", "grafana"} {
		_, key, err := enrol.NewAccess("", enrol.Access{Name: name, Role: "viewer"}, 90*day, created)
		check(t, err)
		check(t, s.store.AddAccess(t.Context(), key))
	}
	_, token, err := enrol.NewToken("", enrol.TokenOptions{TTL: 90 * day}, created)
	check(t, err)
	check(t, s.store.AddToken(t.Context(), token))
	for _, short := range []time.Time{time.Now().Add(-59 * time.Minute), time.Now().Add(-2 * time.Hour)} {
		_, token, err := enrol.NewToken("", enrol.TokenOptions{Labels: map[string]string{"meant": "to-expire"}}, short)
		check(t, err)
		check(t, s.store.AddToken(t.Context(), token))
	}
	want := func(texts ...string) {
		t.Helper()
		alerts := s.CredentialAlerts(t.Context())
		if len(alerts) != len(texts) {
			t.Fatalf("want %q, got %+v", texts, alerts)
		}
		for i, a := range alerts {
			if a.Code != string(reason.CredentialExpiring) || !strings.Contains(a.Text, texts[i]) {
				t.Errorf("want %q, got %+v", texts[i], a)
			}
		}
	}
	want("join token "+token.ID, "and 1 more is due")

	// A revocation or a successor ends the alert at once.
	check(t, s.RevokeToken(t.Context(), operator, token.ID))
	_, _, err = s.NewAccess(t.Context(), operator, enrol.Access{Name: "ci", Role: "viewer"}, 0)
	check(t, err)
	want("(grafana) expires at")
	check(t, s.RevokeAccess(t.Context(), operator, "grafana"))
	want()
}

func TestUnfinishedRotationNeedsAttention(t *testing.T) {
	for age, alerts := range map[time.Duration]int{time.Hour: 0, identity.RetireWithin + time.Hour: 1} {
		s := start(t, t.TempDir(), nil)
		check(t, s.topology.Resources().SyncKeys(t.Context(), enrol.Rotate(time.Now().Add(-age))))
		if got := s.CredentialAlerts(t.Context()); len(got) != alerts || alerts > 0 && got[0].Code != string(reason.KeysNotRetired) {
			t.Errorf("%s after the rotation: %+v", age, got)
		}
		s.retireKeys(t)
		if got := s.CredentialAlerts(t.Context()); len(got) > 0 {
			t.Errorf("after the retirement: %+v", got)
		}
	}
}
