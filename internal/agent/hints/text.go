package hints

import (
	"cmp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// String names the subject and the evidence.
func (h Hint) String() string { return h.Subject.String() + ": " + h.Detail }

// Public is String without a path, for a text that every user of the host can read.
func (h Hint) Public() string {
	if h.Kind == signals.Requests {
		h.Name = withheldPath
	}
	return h.String()
}

// Suspected names the first suspects, the likeliest first.
func (h Hint) Suspected() string {
	var names []string
	for _, p := range h.Suspects {
		names = append(names, p.String())
	}
	return humanize.List(names, 4, len(names))
}

// Lines describes some hints. It does not repeat the errors and suspects of the one before.
func Lines(all []Hint) (lines []string) {
	for i, h := range all {
		lines = append(lines, h.String())
		if next := i + 1; next < len(all) && all[next].Errors == h.Errors && slices.Equal(all[next].Suspects, h.Suspects) {
			continue
		}
		for kind := range strings.Lines(h.Errors) {
			lines = append(lines, "  new error: "+strings.TrimSpace(kind))
		}
		lines = append(lines, "  suspected: "+h.Suspected())
	}
	return lines
}

// Commands returns the command that undoes each suspect, the likeliest first.
func Commands(all ...Hint) (commands []string) {
	for rank := range signals.MaxSuspects {
		for _, h := range all {
			if rank < len(h.Undo) && !slices.Contains(commands, undoCommand+h.Undo[rank]) {
				commands = append(commands, undoCommand+h.Undo[rank])
			}
		}
	}
	return commands
}

// Likeliest returns the command that undoes the first suspect of a hint.
func Likeliest(h Hint) string {
	return undoCommand + cmp.Or(append(slices.Clone(h.Undo), "PACKAGE")...)
}

const undoCommand = "afloat-agent undo "
