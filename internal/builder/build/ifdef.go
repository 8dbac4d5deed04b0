package build

import (
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/builder/ledger"
)

// option is a condition on a single option of the kernel's configuration.
var option = lazy.Regexp(`^#\s*(ifdef|ifndef|if)\s+(?:defined\s*\(?\s*|IS_ENABLED\s*\(\s*)?(CONFIG_\w+)\s*\)?\s*(?:/[/*].*)?$`)

// switchedOff accounts for the hunks of which the kernel's configuration leaves all lines out.
func (b *builder) switchedOff() ([]ledger.Entry, error) {
	config, err := b.Kit.Options()
	if err != nil {
		return nil, err
	}
	var out []ledger.Entry
	for _, h := range b.applied.Hunks {
		text, err := b.patchedText(h.Path)
		if err != nil {
			return nil, err
		}
		if by := offAt(text, h.First, h.Last, config); by != "" {
			out = append(out, ledger.Entry{Object: h.Path, Kind: ledger.Hunk, Name: h.Header, Fate: ledger.Left, Why: by + " excludes these lines from this kernel"})
		}
	}
	return out, nil
}

// offAt names the option by which all lines from first to last are left out; "" if there is none.
func offAt(text string, first, last int, config map[string]string) string {
	lines, by := slices.Collect(strings.Lines(text)), ""
	for i, off := range offLines(lines, config) {
		if line := strings.TrimSpace(lines[i]); i+1 < first || i+1 > last || line == "" || line[0] == '#' {
			continue
		}
		if by = off; off == "" {
			return ""
		}
	}
	return by
}

// configured returns a source without the lines that the kernel's configuration leaves out.
func configured(text string, config map[string]string) string {
	lines := slices.Collect(strings.Lines(text))
	var out strings.Builder
	for i, off := range offLines(lines, config) {
		if off == "" {
			out.WriteString(lines[i])
		}
	}
	return out.String()
}

// offLines returns for each line the option that leaves it out, or "".
func offLines(lines []string, config map[string]string) []string {
	type part struct{ option, off string }
	var open []part
	out := make([]string, len(lines))
	for i, line := range lines {
		line = strings.TrimSpace(line)
		word := strings.TrimSpace(strings.TrimPrefix(line, "#"))
		switch {
		case !strings.HasPrefix(line, "#"):
		case strings.HasPrefix(word, "if"):
			p := part{}
			if m := option().FindStringSubmatch(line); m != nil {
				p.option = m[2]
				if enabled := defined(m[2], strings.Contains(line, "IS_ENABLED"), config); enabled == (m[1] == "ifndef") {
					p.off = m[2]
				}
			}
			open = append(open, p)
		case strings.HasPrefix(word, "else") && len(open) > 0:
			if p := &open[len(open)-1]; p.off == "" {
				p.off = p.option
			} else {
				p.off = ""
			}
		case strings.HasPrefix(word, "elif") && len(open) > 0:
			open[len(open)-1] = part{}
		case strings.HasPrefix(word, "endif") && len(open) > 0:
			open = open[:len(open)-1]
		}
		for _, p := range open {
			out[i] = max(out[i], p.off)
		}
	}
	return out
}

// defined says that an option is set. That of a module has another name, which IS_ENABLED() knows.
func defined(option string, either bool, config map[string]string) bool {
	stem, module := strings.CutSuffix(option, "_MODULE")
	switch {
	case module && config[option] == "":
		return config[stem] == "m"
	case config[option] == "m":
		return either
	}
	return config[option] != ""
}
