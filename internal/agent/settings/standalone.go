package settings

import (
	"fmt"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/model/standalone"
	"github.com/afloat-project/afloat/internal/model/wire"
)

type reader = func(*syntax.Node) error

// This value reaches the command line of sendmail.
var mailAddress = lazy.Regexp(`^[A-Za-z0-9_][A-Za-z0-9_.+='@-]{0,200}$`)

// CheckMailAddress rejects text that is neither a user name nor a bare address.
func CheckMailAddress(text string) error {
	if !mailAddress().MatchString(text) {
		return fmt.Errorf("invalid mail address %.80q: expected a form such as root or ops@example.com", text)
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
		"origins":           s.readOrigins,
		"restart":           func(v *syntax.Node) error { return syntax.Decode(v, &a.Restart) },
		"reboot":            window(&a.Reboot),
		"reboot-with-users": func(v *syntax.Node) error { return syntax.Decode(v, &a.RebootWithUsers) },
		"checks":            s.readChecks,
		"schedule":          s.readSchedule,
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

func (s *Settings) readOrigins(n *syntax.Node) error {
	if err := texts(&s.Standalone.Origins, standalone.Origin.Validate)(n); err != nil {
		return err
	}
	for i := 1; i < len(n.Items); i++ {
		first, second := n.Items[i-1], n.Items[i]
		if first.Bare && standalone.Origin(second.Text).Continues(standalone.Origin(first.Text)) {
			s.doubt(first, fmt.Sprintf("%s and %s are two origins, and each selects updates by itself; to require both, write %q in quotes", first.Text, second.Text, first.Text+","+second.Text))
		}
	}
	return nil
}

func (s *Settings) readSchedule(n *syntax.Node) error {
	s.Standalone.Schedule = nil
	err := eachText(func(text string) error {
		events, err := standalone.CalendarEvents(text)
		s.Standalone.Schedule = append(s.Standalone.Schedule, events...)
		return err
	})(n)
	for i := 1; i < len(n.Items); i++ {
		if days, next := n.Items[i-1], n.Items[i]; standalone.OnlyDays(days.Text) && !standalone.OnlyDays(next.Text) {
			s.doubt(days, fmt.Sprintf("the schedule %q has no time, so it means 00:00; for one time on all of these days, write %q in quotes", days.Text, daysUpTo(n.Items[:i+1])))
		}
	}
	return err
}

// daysUpTo joins the last item with the days before it.
func daysUpTo(items []*syntax.Node) string {
	text := items[len(items)-1].Text
	for i := len(items) - 2; i >= 0 && standalone.OnlyDays(items[i].Text); i-- {
		text = items[i].Text + "," + text
	}
	return text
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
		check := wire.HealthCheck{Kind: wire.HealthCheckKind(n.Fields[0].Key), Target: target}
		s.Standalone.Checks = append(s.Standalone.Checks, check)
		s.doubt(n.Fields[0].Value, check.Warning())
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

// manyPatterns is what a policy allows. Earlier releases set no limit for a host.
const manyPatterns = 200

func (s *Settings) packagePatterns(key string, into *standalone.Patterns) reader {
	return func(n *syntax.Node) error {
		if len(n.Items) > manyPatterns {
			s.doubt(n, fmt.Sprintf("%s has %s entries, which slows the agent down; use wildcards to stay within %d", key, humanize.Thousands(len(n.Items)), manyPatterns))
		}
		return n.EachItem(func(item *syntax.Node) error {
			return scalar(func(text string) error {
				p, err := standalone.ParsePattern(text)
				if err == nil {
					*into = append(*into, p)
					s.doubt(item, p.Warning(key))
				}
				return err
			})(item)
		})
	}
}

func oneOf(into *string, values ...string) reader {
	return scalar(func(text string) error {
		keyword, ok := humanize.Keyword(text, values...)
		if !ok {
			return fmt.Errorf("invalid value %.80q: expected one of %s", text, strings.Join(values, ", "))
		}
		*into = keyword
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
