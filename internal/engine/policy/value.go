package policy

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

var (
	objectPattern = lazy.Regexp(`^[!-~]{1,256}$`)
	namePattern   = lazy.Regexp(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)
)

func (t text) duration(fallback time.Duration) (time.Duration, error) {
	if t.s == "" {
		return fallback, nil
	}
	d, err := humanize.ParseDuration(t.s)
	switch {
	case errors.Is(err, humanize.ErrTooLong) || d > 10*365*24*time.Hour:
		return 0, t.errorf("%q is longer than ten years", t.s)
	case errors.Is(err, humanize.ErrAmbiguous):
		return 0, t.errorf("%v", err)
	case err != nil || strings.ContainsAny(t.s, "+-"):
		return 0, t.malformed("%q is not a duration such as 30m, 24h or 30d", t.s)
	}
	return d, nil
}

// ratio reads 1%, 1/1000 or 0.01 as a share from 0 to 1.
func (t text) ratio() (float64, error) {
	v, ok := parseRatio(t.s)
	if !ok || math.IsNaN(v) || v < 0 || v > 1 {
		return 0, t.malformed("%q is not a share such as 1%%, 1/1000 or 0.01", t.s)
	}
	return v, nil
}

func parseRatio(s string) (float64, bool) {
	if rest, ok := strings.CutSuffix(s, "%"); ok {
		v, err := strconv.ParseFloat(rest, 64)
		return v / 100, err == nil
	}
	if a, b, ok := strings.Cut(s, "/"); ok {
		n, err1 := strconv.ParseFloat(a, 64)
		d, err2 := strconv.ParseFloat(b, 64)
		return n / d, err1 == nil && err2 == nil && d > 0
	}
	v, err := strconv.ParseFloat(s, 64)
	return v, err == nil
}

func (t text) number() (float64, error) {
	v, err := strconv.ParseFloat(t.s, 64)
	if err != nil || v < 0 || math.IsInf(v, 0) || math.IsNaN(v) {
		return 0, t.malformed("%q is not a number of 0 or more", t.s)
	}
	return v, nil
}

// maxCount is more hosts than any fleet has.
const maxCount = 100_000_000

// amount reads 3, 20%, 1/5 or quorum-1.
func (t text) amount() (Amount, error) {
	if rest, ok := strings.CutPrefix(t.s, "quorum"); ok {
		if rest == "" {
			return Amount{Quorum: true}, nil
		}
		n, err := strconv.Atoi(strings.TrimPrefix(rest, "-"))
		if err != nil || n < 0 || rest[0] != '-' {
			return Amount{}, t.malformed("%q is not quorum or quorum-N", t.s)
		}
		return Amount{Quorum: true, N: n}, nil
	}
	if n, err := strconv.Atoi(t.s); err == nil {
		if n < 0 || n > maxCount {
			return Amount{}, t.errorf("%d is not a number of hosts", n)
		}
		return Amount{N: n}, nil
	}
	v, ok := parseRatio(t.s)
	if !ok || !(v >= 0 && v <= 1) {
		return Amount{}, t.malformed("%q is not an amount such as 3, 20%% or quorum-1", t.s)
	}
	if v == 1 && !t.stored && !strings.ContainsAny(t.s, "%/") {
		return Amount{}, t.errorf("%q is ambiguous: write a number of hosts without a dot, such as 1, or 100%% for all hosts", t.s)
	}
	return Amount{Share: v}, nil
}

var (
	ratePattern = lazy.Regexp(`(?i)^(.*?)(?: (?:per|every) |/)(.*)$`)
	unitAlone   = lazy.Regexp(`^[A-Za-z]+$`)
)

// rate reads "60 per 30m", "2 per hour" or "2/h".
func (t text) rate() (Rate, error) {
	var n, word string
	if m := ratePattern().FindStringSubmatch(t.s); m != nil {
		n, word = strings.TrimSpace(m[1]), strings.TrimSpace(m[2])
	}
	count, err := strconv.Atoi(n)
	if err != nil || count < 1 {
		return Rate{}, t.malformed("%q is not a rate such as 60 per 30m", t.s)
	}
	if unitAlone().MatchString(word) {
		word = "1" + word
	}
	d, err := t.part(word).duration(0)
	if err != nil {
		return Rate{}, err
	}
	if d <= 0 {
		return Rate{}, t.errorf("%q: the period of a rate must be longer than 0", t.s)
	}
	return Rate{N: min(count, maxCount), Per: d}, nil
}

func (t text) selector() (fleet.Selector, error) {
	s, err := fleet.ParseSelector(t.s)
	if err != nil {
		return s, t.malformed("%v", err)
	}
	return s, nil
}

func oneOf[T ~string](t text, fallback T, allowed ...T) (T, error) {
	if t.s == "" {
		return fallback, nil
	}
	if keyword, ok := humanize.Keyword(t.s, allowed...); ok {
		return keyword, nil
	}
	var names []string
	for _, a := range allowed {
		names = append(names, string(a))
	}
	return "", t.malformed("%q is not one of %s", t.s, strings.Join(names, ", "))
}
