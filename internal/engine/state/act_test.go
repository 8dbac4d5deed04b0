package state

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const setDigest = "0123456789abcdef0123456789abcdef"

// released returns an order as the log and as a signed message have it. SET stands for setDigest.
func released(action, name, was string) (stored, sent []byte) {
	expand := strings.NewReplacer("SET", setDigest).Replace
	return []byte(expand(`{"action":"` + action + `","name":"` + name + `","was":"` + was + `","nonce":"n"}`)),
		[]byte(expand(`{"v":0,"host":"","epoch":0,"generation":0,"payload":"` + name + `","action":"` + action + `","nonce":"n","mode":""}`))
}

func roundTrip[T any](t *testing.T, data []byte) (v T) {
	t.Helper()
	if err := json.Unmarshal(data, &v); err != nil {
		t.Fatalf("%s: %v", data, err)
	}
	if again, err := json.Marshal(v); err != nil || string(again) != string(data) {
		t.Errorf("got %s (%v), want %s", again, err, data)
	}
	return v
}

func TestPackageOrdersKeepTheirReleasedSpelling(t *testing.T) {
	for _, c := range []struct {
		name, was string
		want      packages.Order
	}{
		{"install:SET:nothing", "undo:SET:nothing", packages.Order{Then: packages.ThenNothing}},
		{"install:SET:restart", "undo:SET:restart", packages.Order{Then: packages.ThenRestart}},
		{"undo:SET:reboot", "install:SET:reboot", packages.Order{Undo: true, Then: packages.ThenReboot}},
		{"undo:SET:restart-or-reboot:curl,g++", "install:SET:restart-or-reboot", packages.Order{Undo: true, Then: packages.ThenRestartOrReboot, Only: "curl,g++"}},
	} {
		c.want.Set = setDigest
		stored, sent := released("packages", c.name, c.was)
		act, d := roundTrip[Act](t, stored), roundTrip[wire.Desired](t, sent)
		if act != (Act{Action: wire.ActionPackages, Packages: c.want, Nonce: "n"}) || d.Packages != c.want || d.Payload != "" {
			t.Errorf("%s: got %#v and %#v", c.name, act, d)
		}
		if err := d.Validate(); err != nil || !strings.Contains(string(stored), `"name":"`+d.EncodedObject()+`"`) {
			t.Errorf("%s: the journal gets %q (%v)", c.name, d.EncodedObject(), err)
		}
		if old, err := json.Marshal(wire.For(1, d)); err != nil || strings.Contains(string(old), "payload") {
			t.Errorf("%s: protocol 1 gets %s (%v)", c.name, old, err)
		}
	}
}

func TestOtherActionsHaveNoPackageOrder(t *testing.T) {
	stored, sent := released("vendor", "install:SET:restart", "x")
	if act, d := roundTrip[Act](t, stored), roundTrip[wire.Desired](t, sent); act.Packages.Set != "" || d.Packages.Set != "" {
		t.Errorf("got %#v and %#v", act, d)
	}
}

func TestInvalidPackageOrdersAreRefused(t *testing.T) {
	for _, name := range []string{"", "install", "install:SET", "install:SET:later", "install:../x:restart", "remove:SET:restart",
		"install:SET:restart:curl", "undo:SET:restart:", "undo:SET:restart:-o", `install:SET:restart\n`} {
		stored, sent := released("packages", name, "undo:SET:restart")
		if json.Unmarshal(stored, new(Act)) == nil || json.Unmarshal(sent, new(wire.Desired)) == nil {
			t.Errorf("%q was accepted", name)
		}
	}
	for _, order := range []packages.Order{{}, {Set: setDigest}, {Undo: true, Set: setDigest, Then: packages.ThenRestart, Only: strings.Repeat("a", 2048)}} {
		if (wire.Desired{Action: wire.ActionPackages, Packages: order, Nonce: "n"}).Validate() == nil {
			t.Errorf("%#v is valid", order)
		}
	}
	if json.Unmarshal([]byte(`{"action":"reboot","later":1}`), new(Act)) == nil {
		t.Error("a field of a later release was dropped")
	}
}

// An order without a set would be stored in a form that cannot be read back.
func TestStrandedHostKeepsItsSet(t *testing.T) {
	order := packages.Order{Set: setDigest, Then: packages.ThenRestart}
	h := Host{Act: &Act{Action: wire.ActionPackages, Packages: order}}
	h.strand(&rollout.Rollout{ID: "r1"}, time.Time{})
	stored, err := json.Marshal(h.InstallOf("r1").Act(order.Then))
	if err != nil {
		t.Fatal(err)
	}
	if got := roundTrip[Act](t, stored).Packages; got != order {
		t.Errorf("got %#v, want %#v", got, order)
	}
}

// The label is the value of phase_label in JSON.
func TestUndoKeepsItsReleasedLabel(t *testing.T) {
	h := Host{Act: &Act{Action: wire.ActionPackages, Packages: packages.Order{Undo: true}}}
	if got := h.Label(rollout.Performing); got != "updating" {
		t.Errorf("got %q, want updating", got)
	}
}

func TestUnreadableOrderIsNotStored(t *testing.T) {
	act := Act{Action: wire.ActionPackages, Packages: packages.Order{Then: packages.ThenRestart}}
	if data, err := json.Marshal(act); err == nil {
		t.Errorf("an order without a set was written as %s", data)
	}
}
