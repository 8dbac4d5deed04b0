package wire

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Contexts of Signed.
const (
	ContextDesired = "afloat-desired/1"
	ContextPermit  = "afloat-permit/1"
)

// MaxMessage is the largest message either side accepts, in bytes.
const MaxMessage = 256 << 10

// ErrSignature says that a signed message was not signed by the key it must be signed by.
var ErrSignature = errors.New("invalid signature")

// Beat is the short heartbeat between reports.
type Beat struct {
	Version    int    `json:"v"`
	Boot       string `json:"boot"`
	Generation uint64 `json:"generation"`
	Seq        uint64 `json:"seq"` // of the last report sent, so that a lost one is noticed
}

// Decode reads exactly one JSON value of at most MaxMessage bytes into v. It
// refuses anything behind the value, and passes over fields that it does not
// know: see Protocol.
func Decode(data []byte, v any) error { return decode(data, v, false) }

// DecodeStrict is Decode that refuses unknown fields: for what people write by
// hand, where one is a slip.
func DecodeStrict(data []byte, v any) error { return decode(data, v, true) }

func decode(data []byte, v any, strict bool) error {
	if len(data) > MaxMessage {
		return fmt.Errorf("decode message: too large: %d bytes (limit: %d)", len(data), MaxMessage)
	}
	dec := json.NewDecoder(bytes.NewReader(data))
	if strict {
		dec.DisallowUnknownFields()
	}
	if err := dec.Decode(v); err != nil {
		return fmt.Errorf("decode message: %w", err)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return errors.New("decode message: unexpected data after the JSON value")
	}
	return nil
}

// plainDesired is Desired without its JSON methods.
type plainDesired Desired

// encoded returns d with its package order in Payload.
func (d Desired) encoded() Desired {
	if d.Packages != (packages.Order{}) {
		d.Payload = d.Packages.Encode()
	}
	return d
}

// EncodedObject is Object with the released spelling of a package order, for the journal and the API.
func (d Desired) EncodedObject() string { return d.encoded().Object() }

func (d Desired) MarshalJSON() ([]byte, error) { return json.Marshal(plainDesired(d.encoded())) }

func (d *Desired) UnmarshalJSON(data []byte) error {
	*d = Desired{}
	err := json.Unmarshal(data, (*plainDesired)(d))
	if err == nil && d.Action == ActionPackages {
		d.Packages, err = packages.ParseOrder(d.Payload)
		d.Payload = ""
	}
	return err
}

// DecodeReport reads a Report, checks the parts that everything else relies on,
// and bounds every other.
func DecodeReport(data []byte) (Report, error) {
	var r Report
	if err := Decode(data, &r); err != nil {
		return Report{}, fmt.Errorf("read report: %w", err)
	}
	if err := checkHead(r.Version, r.Host); err != nil {
		return Report{}, fmt.Errorf("read report: %w", err)
	}
	if r.Boot == "" {
		return Report{}, errors.New("read report: no boot ID")
	}
	if err := cmp.Or(r.checkAction(), r.bound()); err != nil {
		return Report{}, fmt.Errorf("read report: %w", err)
	}
	return r, nil
}

// Sign encodes v and signs it for one context.
func Sign(key ed25519.PrivateKey, context string, v any) (Signed, error) {
	payload, err := json.Marshal(v)
	if err != nil {
		return Signed{}, fmt.Errorf("sign %s: %w", context, err)
	}
	return Signed{Context: context, Payload: payload, Sig: ed25519.Sign(key, signedBytes(context, payload))}, nil
}

// OpenDesired verifies and decodes a Desired addressed to host.
func OpenDesired(key ed25519.PublicKey, s Signed, host fleet.HostID) (Desired, error) {
	var d Desired
	if err := open(key, ContextDesired, s, &d); err != nil {
		return Desired{}, fmt.Errorf("verify order: %w", err)
	}
	if err := checkHead(d.Version, d.Host); err != nil {
		return Desired{}, fmt.Errorf("verify order: %w", err)
	}
	if d.Host != host {
		return Desired{}, fmt.Errorf("verify order: addressed to host %s, but this is host %s", d.Host, host)
	}
	if err := d.Validate(); err != nil {
		return Desired{}, fmt.Errorf("verify order: %w", err)
	}
	return d, nil
}

// OpenPermit verifies and decodes a Permit.
func OpenPermit(key ed25519.PublicKey, s Signed) (Permit, error) {
	var p Permit
	if err := open(key, ContextPermit, s, &p); err != nil {
		return Permit{}, fmt.Errorf("verify permit: %w", err)
	}
	if p.Version != Version || p.Rollout == "" || p.TTL <= 0 {
		return Permit{}, errors.New("verify permit: missing or invalid version, rollout or ttl")
	}
	return p, nil
}

func open(key ed25519.PublicKey, context string, s Signed, v any) error {
	if len(key) != ed25519.PublicKeySize {
		return fmt.Errorf("server key has %d bytes: %w", len(key), ErrSignature)
	}
	if s.Context != context {
		return fmt.Errorf("signed for %q, expected %q: %w", s.Context, context, ErrSignature)
	}
	if !ed25519.Verify(key, signedBytes(context, s.Payload), s.Sig) {
		return ErrSignature
	}
	return Decode(s.Payload, v)
}

func signedBytes(context string, payload []byte) []byte {
	return append([]byte(context+"\n"), payload...)
}

func checkHead(version int, host fleet.HostID) error {
	if version != Version {
		return fmt.Errorf("unsupported wire version %d, expected %d", version, Version)
	}
	_, err := fleet.ParseHostID(string(host))
	return err
}
