package wire

import (
	"cmp"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Limits of a Report, in bytes and in entries. A name, an id or a list beyond its
// limit is refused: no agent sends one. Free text is cut instead, as an error
// message may be as long as it likes.
const (
	maxID       = 128
	maxHostName = 253
	maxKernel   = 256
	maxReason   = 1000
	maxText     = 4000
	maxCrashes  = 32
	maxLive     = 64
	maxRefusals = 32
	maxLabels   = 64
	maxLabel    = 320
	maxBootS    = 3600 // forecasts count with it
	MaxBusy     = 32
)

// Limits of the lists in Pending: in entries, and of each in bytes.
const (
	MaxPending     = 32
	MaxPendingName = 100
)

// bound refuses what is too long or has too many parts, and cuts free text.
func (r *Report) bound() error {
	for _, f := range []struct {
		field, value string
		most         int
	}{
		{"agent", r.Agent, maxID}, {"boot", r.Boot, maxID}, {"phase", string(r.Phase), maxID}, {"mode", string(r.Mode), maxID}, {"going", string(r.Going), maxID}, {"code", string(r.Code), maxID},
		{"kernel release", r.Kernel.Release, maxKernel}, {"kernel build ID", r.Kernel.BuildID, maxKernel}, {"order key", r.OrderKey, maxID},
	} {
		if err := checkName(f.value, f.most); err != nil {
			return fmt.Errorf("%s: %w", f.field, err)
		}
	}
	for _, f := range []struct {
		field       string
		entries, at int
	}{{"live patches", len(r.Live), maxLive}, {"crashes", len(r.Crashes), maxCrashes}, {"refusals", len(r.Refusals), maxRefusals}, {"busy functions", len(r.Busy), MaxBusy}} {
		if f.entries > f.at {
			return fmt.Errorf("too many %[2]s: %[1]d (limit: %[3]d)", f.entries, f.field, f.at)
		}
	}
	r.Name, r.Kernel.Version = Line(r.Name, maxHostName), Line(r.Kernel.Version, maxKernel)
	r.Reason, r.Blind, r.LastBoot = Plain(r.Reason, maxReason), Plain(r.Blind, maxReason), Plain(r.LastBoot, maxReason)
	r.Unable, r.Health = Plain(r.Unable, maxReason), Health(Line(string(r.Health), maxID))
	if err := cmp.Or(r.ModuleTrust.Bound(), r.PublisherKeys.bound(), r.SelfCheck.Bound(), r.Vendor.bound(), r.boundBootWays(), boundDrainStops(r.DrainStops)); err != nil {
		return err
	}
	r.boundSignals()
	r.BootS = min(max(r.BootS, 0), maxBootS)
	for i := range r.Busy {
		r.Busy[i] = Busy{Line(r.Busy[i].Function, maxID), min(max(r.Busy[i].Share, 0), 1000)}
	}
	return cmp.Or(CheckLabels(r.Labels), r.boundLive(), r.boundCrashes(), r.boundRefusals(), r.Facts.Validate(), r.Pending.bound(), r.Modules.bound(), r.Updates.bound(), r.UpdateResult.bound(), r.Shield.bound(), r.Services.bound(), r.Restarts.bound(), r.Down.bound(), boundTroubles(r.Troubles), r.History.bound())
}

func (p *Pending) bound() error {
	p.Kernel = Line(p.Kernel, maxKernel)
	for _, list := range [][]string{p.Reboot, p.Restart} {
		if len(list) > MaxPending {
			return fmt.Errorf("too many pending updates: %d (limit: %d)", len(list), MaxPending)
		}
		for i := range list {
			list[i] = Line(list[i], MaxPendingName)
		}
	}
	return nil
}

func (r *Report) boundLive() error {
	for i, l := range r.Live {
		r.Live[i].Partial = Line(l.Partial, maxReason)
		if err := cmp.Or(checkName(l.Name, maxID), checkDigest(l.Bundle)); err != nil {
			return fmt.Errorf("live patch: %w", err)
		}
	}
	return nil
}

func (r *Report) boundCrashes() error {
	for i := range r.Crashes {
		c := &r.Crashes[i]
		for _, s := range []string{c.ID, string(c.Kind), c.Boot, c.Signature} {
			if err := checkName(s, maxID); err != nil {
				return fmt.Errorf("crash: %w", err)
			}
		}
		if err := cmp.Or(checkDigest(c.Live), checkDigest(c.Off)); err != nil {
			return fmt.Errorf("crash: %w", err)
		}
		if c.Kind.inferred() {
			return fmt.Errorf("crash: a host cannot report kind %q, which only the server assigns", c.Kind)
		}
		c.Text = Plain(c.Text, maxText)
	}
	return nil
}

func (r *Report) boundRefusals() error {
	for i := range r.Refusals {
		f := &r.Refusals[i]
		if err := cmp.Or(checkName(f.ID, maxID), checkName(f.What, maxID), checkDigest(f.Digest)); err != nil {
			return fmt.Errorf("refusal: %w", err)
		}
		f.Reason = Plain(f.Reason, maxReason)
	}
	return nil
}

// checkDigest refuses what is no digest: "" stands for none.
func checkDigest(d bundle.Digest) error {
	if d == "" {
		return nil
	}
	return d.Validate()
}

// CheckLabels refuses labels that no selector could name, and too many of them.
func CheckLabels(l fleet.Labels) error {
	if len(l) > maxLabels {
		return fmt.Errorf("too many labels: %d (limit: %d)", len(l), maxLabels)
	}
	for k, v := range l {
		if err := cmp.Or(checkName(k, maxLabel), checkName(v, maxLabel)); err != nil {
			return fmt.Errorf("label: %w", err)
		}
	}
	return nil
}

// Plain is text that may be shown on a terminal: at most so many bytes of valid
// UTF-8, with a question mark for each character that does not print. Line ends
// and tabs stay.
func Plain(s string, most int) string {
	if len(s) > most {
		for most > 0 && !utf8.RuneStart(s[most]) {
			most--
		}
		s = s[:most]
	}
	return strings.Map(func(c rune) rune {
		if c == '\n' || c == '\t' || c != utf8.RuneError && unicode.IsPrint(c) {
			return c
		}
		return '?'
	}, s)
}

// Line is Plain in one line.
func Line(s string, most int) string {
	return strings.Map(func(c rune) rune {
		if c == '\n' || c == '\t' {
			return ' '
		}
		return c
	}, Plain(s, most))
}
