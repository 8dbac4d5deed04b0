package settings

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/model/standalone"
	"github.com/afloat-project/afloat/internal/model/wire"
)

type reader = func(*syntax.Node) error

// These values reach a unit file and the command line of sendmail.
var (
	calendarEvent = lazy.Regexp(`^[A-Za-z0-9*][A-Za-z0-9*:,./~_+ -]{0,200}$`)
	mailAddress   = lazy.Regexp(`^[A-Za-z0-9_][A-Za-z0-9_.+='@-]{0,200}$`)
)

// CheckMailAddress rejects text that is neither a user name nor a bare address.
func CheckMailAddress(text string) error {
	if !mailAddress().MatchString(text) {
		return fmt.Errorf("invalid mail address %.80q: expected a form such as root or ops@example.com", text)
	}
	return nil
}

func checkCalendar(text string) error {
	if !calendarEvent().MatchString(text) {
		return fmt.Errorf("invalid schedule %.80q: expected a calendar event of systemd, such as 06:00 or Mon..Thu 09:00", text)
	}
	return nil
}

func (s *Settings) readStandalone(n *syntax.Node) error {
	if n.Kind == syntax.Null {
		return nil
	}
	a := &s.Standalone
	err := n.EachField(map[string]reader{
		"updates":           oneOf((*string)(&a.Updates), "security", "all", "origins"),
		"origins":           texts(&a.Origins, standalone.Origin.Validate),
		"restart":           func(v *syntax.Node) error { return syntax.Decode(v, &a.Restart) },
		"reboot":            window(&a.Reboot),
		"reboot-with-users": func(v *syntax.Node) error { return syntax.Decode(v, &a.RebootWithUsers) },
		"checks":            s.readChecks,
		"schedule":          texts(&a.Schedule, checkCalendar),
		"delay":             duration(&a.Delay),
		"mail":              texts(&a.Mail, CheckMailAddress),
		"mail-on":           oneOf((*string)(&a.MailOn), "failure", "change", "always", "never"),
		"fallback-after":    duration(&a.FallbackAfter),
		"fallback-window":   window(&a.FallbackWindow),
	})
	switch {
	case err != nil:
		return err
	case a.Updates == standalone.OriginUpdates && len(a.Origins) == 0:
		return n.Errorf(`"updates: origins" would install nothing, because origins is empty`)
	case len(a.Schedule) == 0:
		return n.Errorf("schedule is empty: give a time such as 06:00")
	case a.FallbackAfter > 0 && a.FallbackWindow.Never():
		return n.Errorf("fallback-window never opens: to disable the fallback, remove fallback-after")
	}
	return nil
}

func (s *Settings) readChecks(n *syntax.Node) error {
	s.Standalone.Checks = nil
	return n.EachItem(s.readCheck)
}

func (s *Settings) readCheck(n *syntax.Node) error {
	if len(n.Fields) != 1 {
		return n.Errorf("expected one of {http: URL}, {tcp: HOST:PORT} or {unit: NAME}")
	}
	read := scalar(func(target string) error {
		s.Standalone.Checks = append(s.Standalone.Checks, wire.HealthCheck{Kind: wire.HealthCheckKind(n.Fields[0].Key), Target: target})
		return s.Standalone.Checks.Validate()
	})
	return n.EachField(map[string]reader{"http": read, "tcp": read, "unit": read})
}

func scalar(read func(string) error) reader {
	return func(n *syntax.Node) error {
		if err := n.Want(syntax.Scalar); err != nil {
			return err
		}
		return errorAt(n, read(n.Text))
	}
}

func eachText(read func(string) error) reader {
	return func(n *syntax.Node) error { return n.EachItem(scalar(read)) }
}

// texts reads a list that replaces its default.
func texts[T ~string](into *[]T, check func(T) error) reader {
	return func(n *syntax.Node) error {
		*into = nil
		return n.EachItem(scalar(func(text string) error {
			*into = append(*into, T(text))
			return check(T(text))
		}))
	}
}

func packagePatterns(into *standalone.Patterns) reader {
	return eachText(func(text string) error {
		p, err := standalone.ParsePattern(text)
		if err == nil {
			*into = append(*into, p)
		}
		return err
	})
}

func oneOf(into *string, values ...string) reader {
	return scalar(func(text string) error {
		if !slices.Contains(values, text) {
			return fmt.Errorf("invalid value %.80q: expected one of %s", text, strings.Join(values, ", "))
		}
		*into = text
		return nil
	})
}

func window(into *standalone.Window) reader {
	return scalar(func(text string) (err error) {
		*into, err = standalone.ParseWindow(text)
		return err
	})
}

func duration(into *time.Duration) reader {
	return scalar(func(text string) error {
		d, err := humanize.ParseDuration(text)
		if err != nil || d < 0 || d > 365*24*time.Hour {
			return fmt.Errorf("invalid duration %.80q: expected 0 to 365d, such as 30m or 14d", text)
		}
		*into = d
		return nil
	})
}
