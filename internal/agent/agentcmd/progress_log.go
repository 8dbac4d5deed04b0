package agentcmd

import (
	"context"
	"log/slog"
	"slices"
)

// progressLog is a slog.Handler that shows warnings and errors as lines of progress.
type progressLog struct {
	show  func(string)
	attrs []slog.Attr
}

func (progressLog) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }

func (p progressLog) WithGroup(string) slog.Handler { return p }

func (p progressLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return progressLog{p.show, slices.Concat(p.attrs, attrs)}
}

func (p progressLog) Handle(_ context.Context, r slog.Record) error {
	line := "warning: " + r.Message
	r = r.Clone()
	r.AddAttrs(p.attrs...)
	for a := range r.Attrs {
		if a.Key != "action" && a.Key != "object" { // internal names of the step that the previous line describes
			line += ": " + a.Value.String()
		}
	}
	p.show(line)
	return nil
}
