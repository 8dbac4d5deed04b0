package enrol

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Token is what the server keeps of a join token. The secret itself is never stored.
type Token struct {
	ID      string       `json:"id"`
	Hash    string       `json:"hash"` // hex SHA-256 of the secret
	Created time.Time    `json:"created"`
	Expires time.Time    `json:"expires"`
	Uses    int          `json:"uses"` // how many hosts may redeem it
	Mode    fleet.Mode   `json:"mode"`
	Labels  fleet.Labels `json:"labels,omitempty"`
	// Claims are the label keys whose values the hosts may name themselves, once,
	// when they join.
	Claims  []string `json:"claims,omitempty"`
	By      string   `json:"by,omitempty"`
	Revoked bool     `json:"revoked,omitempty"`
	// Ephemeral is for how long its hosts may be offline before they are removed, 0 for ever.
	Ephemeral time.Duration `json:"ephemeral_ns,omitempty"`
	// CAHash is that of the CA which it pins, "" for the first.
	CAHash string `json:"ca_hash,omitempty"`
	// Renew keeps the token valid while it has hosts: see Uses.Renewed.
	Renew bool `json:"renew,omitempty"`
	// Redeemed is what tokens of the first servers bought. Now the hosts' own
	// records tell: see Uses.
	Redeemed []Registration `json:"redeemed,omitempty"`
}

// Registration is one enrolled host.
type Registration struct {
	Host fleet.HostID `json:"host"`
	NKey string       `json:"nkey"` // public
	Name string       `json:"name"` // for people
	// Labels are what the host is selected by: its token or an admin bound them.
	Labels fleet.Labels `json:"labels,omitempty"`
	Mode   fleet.Mode   `json:"mode"`
	Token  string       `json:"token"`
	Joined time.Time    `json:"joined"`
	// Ephemeral is that of its token.
	Ephemeral time.Duration `json:"ephemeral_ns,omitempty"`
	// Revoked is when the host's identity was taken away, zero while it holds.
	Revoked time.Time `json:"revoked,omitzero"`
	// RevokedBy says whether the host may return: see MayReturn.
	RevokedBy Revoker `json:"revoked_by,omitempty"`
	// Pause is nil unless an operator has paused the host.
	Pause *fleet.Pause `json:"pause,omitempty"`
	// Locked is since when a host without an agent has leave to reboot, zero if it has none.
	Locked time.Time `json:"locked,omitzero"`
}

// Agentless says that the host has no agent: it asks for leave by FleetLock, and reboots itself.
func (r Registration) Agentless() bool { return strings.HasPrefix(r.NKey, agentless) }

// agentless stands before the id of such a host, where others have a key.
const agentless = "fleetlock:"

// LabelLockGroup is the label that names the group of hosts without an agent. A token has
// to bind it.
const LabelLockGroup = "fleetlock"

// TokenOptions are the bounds of a new token.
type TokenOptions struct {
	TTL    time.Duration // 0: one hour
	Uses   int           // 0: one
	Mode   fleet.Mode    // "": observe
	Labels fleet.Labels
	Claims []string
	By     string
	// Ephemeral is that of Token.
	Ephemeral time.Duration
	Renew     bool
}

const (
	defaultTTL = time.Hour
	MaxTTL     = 90 * 24 * time.Hour
	MaxUses    = 10000
	// A host counts as offline only after minEphemeral.
	minEphemeral = 2 * time.Minute
	maxEphemeral = 30 * 24 * time.Hour
)

// NewToken makes a token and the record the server keeps of it.
func NewToken(caHash string, o TokenOptions, now time.Time) (wire.Token, Token, error) {
	o.TTL = cmp.Or(o.TTL, defaultTTL)
	o.Uses = cmp.Or(o.Uses, 1)
	o.Mode = cmp.Or(o.Mode, fleet.ModeObserve)
	switch {
	case o.TTL < 0 || o.TTL > MaxTTL:
		return wire.Token{}, Token{}, invalid("cannot create token: invalid lifetime %s (limit: %s)", humanize.Duration(o.TTL), humanize.Duration(MaxTTL))
	case o.Uses < 0 || o.Uses > MaxUses:
		return wire.Token{}, Token{}, invalid("cannot create token: invalid number of uses %d: expected 1 to %d", o.Uses, MaxUses)
	case o.Mode != fleet.ModeObserve && o.Mode != fleet.ModeAct:
		return wire.Token{}, Token{}, invalid("cannot create token: invalid mode %q: expected observe or act", o.Mode)
	case o.Ephemeral != 0 && (o.Ephemeral < minEphemeral || o.Ephemeral > maxEphemeral):
		return wire.Token{}, Token{}, invalid("cannot create token: invalid offline time for ephemeral hosts: expected %s to %s", humanize.Duration(minEphemeral), humanize.Duration(maxEphemeral))
	case o.Renew && o.Ephemeral == 0:
		return wire.Token{}, Token{}, invalid("cannot create token: only a token for ephemeral hosts can renew itself")
	case o.Ephemeral != 0 && o.Labels[LabelLockGroup] != "":
		return wire.Token{}, Token{}, invalid("cannot create token: FleetLock hosts cannot be ephemeral, because they send no heartbeats")
	}
	if err := checkBound(o.Labels, o.Claims); err != nil {
		return wire.Token{}, Token{}, invalid("cannot create token: %v", err)
	}
	secret := make([]byte, 32)
	rand.Read(secret) // never fails: crypto/rand aborts the process instead
	t := wire.Token{ID: newID(now), Secret: base64.RawURLEncoding.EncodeToString(secret), CAHash: caHash}
	return t, Token{
		ID: t.ID, Hash: hashSecret(t.Secret), Created: now.UTC(), Expires: now.Add(o.TTL).UTC(),
		Uses: o.Uses, Mode: o.Mode, Labels: o.Labels, Claims: o.Claims, By: o.By, Ephemeral: o.Ephemeral, Renew: o.Renew, CAHash: caHash,
	}, nil
}

// checkBound refuses labels that a token may not bind, nor let hosts name.
func checkBound(labels fleet.Labels, claims []string) error {
	all := maps.Clone(labels)
	for _, k := range claims {
		if all == nil {
			all = fleet.Labels{}
		}
		all[k] = ""
	}
	if _, ok := all["host"]; ok {
		return errors.New("the label \"host\" is reserved for the host ID")
	}
	return cmp.Or(wire.CheckLabels(all), all.Check())
}

// Valid is the State of a token that still lets hosts in.
const Valid = "valid"

// State is what the token is still good for after so many uses: valid, used up,
// expired or revoked.
func (t Token) State(used int, now time.Time) string {
	switch {
	case t.Revoked:
		return "revoked"
	case used >= t.Uses:
		return "used up"
	case !now.Before(t.Expires):
		return "expired"
	}
	return Valid
}

// register is what the token makes of a host that joins now.
func (t Token) register(req wire.JoinRequest, host fleet.HostID, now time.Time) Registration {
	labels := fleet.Labels{}
	for _, k := range t.Claims {
		if v, ok := req.Labels[k]; ok {
			labels[k] = v
		}
	}
	maps.Copy(labels, t.Labels)
	return Registration{Host: host, NKey: req.NKey, Name: wire.Line(cmp.Or(req.Name, string(host)), maxName), Labels: labels,
		Mode: t.Mode, Token: t.ID, Joined: now.UTC(), Ephemeral: t.Ephemeral}
}

// newID is a lower-case ULID: sortable by time, of [a-z0-9] only.
func newID(now time.Time) string {
	return strings.ToLower(ulid.MustNew(ulid.Timestamp(now), rand.Reader).String())
}

// idOf is newID with a hash of a name in place of the random part.
func idOf(now time.Time, name string) string {
	return strings.ToLower(ulid.MustNew(ulid.Timestamp(now), strings.NewReader(hashSecret(name))).String())
}

func hashSecret(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// Terms describes what a token grants, for the audit log.
func (t Token) Terms() string {
	labels := "no labels"
	if len(t.Labels) > 0 {
		labels = "labels " + t.Labels.String()
	}
	if len(t.Claims) > 0 {
		labels += ", host-supplied labels " + strings.Join(t.Claims, ",")
	}
	if t.Ephemeral > 0 {
		labels += ", hosts removed after " + humanize.Duration(t.Ephemeral) + " offline"
	}
	if t.Renew {
		labels += ", renewed while it has hosts"
	}
	return fmt.Sprintf("uses %d, mode %s, %s, expires %s", t.Uses, t.Mode, labels, t.Expires.Format(time.RFC3339))
}
