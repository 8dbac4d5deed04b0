package wire

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Action is what a host is ordered to do. Each one is declared in kinds.go.
type Action string

const (
	ActionLive     Action = ""         // only what Desired.Live says
	ActionReboot   Action = "reboot"   // boot into Desired.Kernel, or into the same kernel if that is ""
	ActionReplace  Action = "replace"  // make the machine anew from image Desired.Replace
	ActionModule   Action = "module"   // exchange kernel module Desired.Module
	ActionRestart  Action = "restart"  // restart systemd unit Desired.Restart
	ActionServices Action = "services" // restart the units in Desired.Payload, or those that need it
	ActionShield   Action = "shield"   // block kernel modules, or lift that, by Desired.Shield
	ActionPackages Action = "packages" // install or undo package updates, by Desired.Packages
	ActionVendor   Action = "vendor"   // apply or undo a vendor's live patch; Desired.Payload is a vendors.Order
)

// Limits of what names an action, its object and its nonce, in bytes.
const (
	maxName      = 256
	maxPayload   = 2048
	maxNonce     = 64
	maxAbilities = 16
)

func (a Action) String() string {
	if a == ActionLive {
		return "live"
	}
	return string(a)
}

// payload returns the field that carries the payload of the ordered action. The first five
// kinds have their own on the wire; all later ones share Payload.
func (d *Desired) payload() *string {
	switch d.Action {
	case ActionReboot:
		return &d.Kernel
	case ActionReplace:
		return &d.Replace
	case ActionModule:
		return &d.Module
	case ActionRestart:
		return &d.Restart
	case ActionShield:
		return &d.Shield
	}
	return &d.Payload
}

// Object is what the ordered action is about: the kernel, the image, the
// module or the unit. "" for a reboot into the same kernel, and for packages.
func (d Desired) Object() string { return *d.payload() }

// Order sets the action with its payload and nonce.
func (d *Desired) Order(a Action, payload, nonce string) {
	d.Action, d.Nonce = a, nonce
	*d.payload() = payload
}

// Validate refuses a Desired that contradicts itself. OpenDesired calls it.
func (d Desired) Validate() error {
	d = d.encoded()
	if d.Live != "" {
		if err := d.Live.Validate(); err != nil {
			return err
		}
	}
	for _, f := range []struct {
		field, name string
		most        int
	}{
		{"kernel", d.Kernel, maxName}, {"module", d.Module, maxName}, {"replace", d.Replace, maxName}, {"restart", d.Restart, maxName},
		{"shield", d.Shield, maxPayload}, {"payload", d.Payload, maxPayload}, {"nonce", d.Nonce, maxNonce},
	} {
		if err := checkName(f.name, f.most); err != nil {
			return fmt.Errorf("%s: %w", f.field, err)
		}
	}
	if err := cmp.Or(d.Checks.Validate(), d.Restarts.Validate()); err != nil {
		return err
	}
	kind := d.Action.Kind()
	switch {
	case kind == &unknownKind:
		return fmt.Errorf("unknown action %q", d.Action)
	case (d.Action == ActionLive) != (d.Nonce == ""):
		return fmt.Errorf("action %q and nonce %q must be set together", d.Action, d.Nonce)
	case d.Action != ActionLive && kind.Effect != NewBoot && d.Object() == "":
		return fmt.Errorf("action %s has no target", d.Action)
	case kind.CheckPayload != nil:
		return cmp.Or(kind.CheckPayload(d.Object()), d.checkLift())
	}
	return d.checkLift()
}

// Can says whether the host's agent is able to carry out an action.
func (r Report) Can(a Action) bool { return a == ActionLive || slices.Contains(r.Abilities, a) }

// Supports reports whether the host's agent can read an order of a kind, whether or not it is
// enabled there. An agent that advertises no kinds is judged by its protocol, if that is known.
func (r *Report) Supports(a Action) bool {
	if a == ActionLive || slices.Contains(r.Abilities, a) || slices.Contains(r.Kinds, a) {
		return true
	}
	since := a.Kind().Protocol
	return len(r.Kinds) == 0 && since != 0 && (r.Protocol == 0 || r.Protocol >= since)
}

// Cannot says why the host's agent does not carry out an action that it is not able to.
func (r Report) Cannot(a Action) string {
	switch kind := a.Kind(); {
	case !r.Supports(a):
		return fmt.Sprintf("the host's agent (version %s) does not support the action %s", r.Agent, a)
	case kind.Effect == NewBoot && r.Unable != "":
		return "the host's agent " + kind.Disabled + ": " + r.Unable
	case kind.Effect == NewBoot:
		return "the host's agent " + kind.Disabled + `: reboots are not enabled (run "afloat-agent install --reboots" on the host)`
	default:
		return "the host's agent " + kind.Disabled
	}
}

// checkAction bounds what a host says about actions. An ability that this
// server does not know is one of a newer agent, and does no harm.
func (r Report) checkAction() error {
	if err := checkName(r.Nonce, maxNonce); err != nil {
		return fmt.Errorf("nonce: %w", err)
	}
	if err := checkName(string(r.PolicyChecks), maxNonce); err != nil {
		return fmt.Errorf("policy_checks: %w", err)
	}
	if n := max(len(r.Abilities), len(r.Kinds)); n > maxAbilities {
		return fmt.Errorf("too many abilities: %d (limit: %d)", n, maxAbilities)
	}
	for _, a := range slices.Concat(r.Abilities, r.Kinds) {
		if err := checkName(string(a), maxName); err != nil {
			return fmt.Errorf("abilities: %w", err)
		}
	}
	return nil
}

// checkName takes printable ASCII without blanks: such a name can stand in a
// command line, a log line and a page.
func checkName(s string, most int) error {
	if len(s) > most {
		return fmt.Errorf("too long: %d bytes (limit: %d)", len(s), most)
	}
	if i := strings.IndexFunc(s, func(c rune) bool { return c <= ' ' || c > '~' }); i >= 0 {
		return fmt.Errorf("%q contains a space or a character that is not printable ASCII", s)
	}
	return nil
}
