package ui

import (
	"fmt"
	"html/template"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/server/view"
)

// words are how templates put figures.
func words() template.FuncMap {
	return template.FuncMap{
		"count":      count,
		"relative":   relative,
		"capitalize": capitalize,
		"stamp":      func(t time.Time) string { return t.UTC().Format(time.RFC3339) },
		"span":       func(d time.Duration) string { return humanize.Rounded(d.Round(time.Second)) },
		"seconds":    func(s float64) string { return humanize.Rounded(time.Duration(s) * time.Second) },
		"clock":      func(t time.Time) string { return humanize.Time(t.UTC()) },
		"percent":    func(n, of int) string { return number(100*n/max(1, of)) + "%" },
		"join":       strings.Join,
		"trimPrefix": strings.TrimPrefix,
		"firstLine":  humanize.FirstLine,
		"times":      readable,
		"segment":    url.PathEscape,
		"hostPhase":  view.ExplainedPhase,
		"number":     number,
		"badge":      func(t tone, text string) badge { return badge{t, text} },
		"stateBadge": stateBadge,
		"tile":       newTile,
		"empty":      newEmptyState,
		"field":      func(name, label, value string) field { return field{ID: name, Name: name, Label: label, Value: value} },
		"id":         func(id string, f field) field { f.ID = id; return f },
		"hint":       func(text string, f field) field { f.Hint = text; return f },
		"example":    func(text string, f field) field { f.Example = text; return f },
		"kind":       func(kind string, f field) field { f.Type = kind; return f },
		"required":   func(f field) field { f.Required = true; return f },
		"errors":     func(all map[string]string, f field) field { f.Error = all[f.Name]; return f },
		"choices":    withChoices,
		"names":      func(all ...string) []string { return all },
	}
}

// stamp is a time as sentences for all zones and programs have it.
var stamp = regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`)

// readable replaces the RFC 3339 times in a sentence by the form for people, and commands by their buttons.
func readable(text string) string {
	return stamp.ReplaceAllStringFunc(withoutCommands(text), func(s string) string {
		t, err := time.Parse(time.RFC3339, s)
		if err != nil {
			return s
		}
		return humanize.Time(t.UTC())
	})
}

// bar is hosts by phase as a strip.
type bar struct {
	Text  string
	Parts []barPart
}

type barPart struct {
	Class    string
	X, Width float64
}

// roughly returns a duration in its largest unit. It changes rarely, so live pages stay still.
func roughly(d time.Duration) string {
	switch {
	case d < time.Minute:
		return "<1 min"
	case d < time.Hour:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	case d < 48*time.Hour:
		return count(int(d.Round(time.Hour).Hours()), "hour")
	}
	return count(int(d.Round(24*time.Hour).Hours()/24), "day")
}

// relative returns a time as its distance from now, such as "5 min ago" or "in 3 days".
func relative(t time.Time) string {
	switch d := time.Since(t); {
	case t.IsZero():
		return "never"
	case d < 0:
		return "in " + roughly(-d)
	case d < time.Minute:
		return "just now"
	default:
		return roughly(d) + " ago"
	}
}
