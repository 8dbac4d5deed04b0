package configtest

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/subprocess"
)

// directories are the properties for which systemd sets a variable, and their parents.
var directories = []struct{ property, variable, parent string }{
	{"RuntimeDirectory", "RUNTIME_DIRECTORY", "/run/"},
	{"StateDirectory", "STATE_DIRECTORY", "/var/lib/"},
	{"CacheDirectory", "CACHE_DIRECTORY", "/var/cache/"},
	{"LogsDirectory", "LOGS_DIRECTORY", "/var/log/"},
	{"ConfigurationDirectory", "CONFIGURATION_DIRECTORY", "/etc/"},
}

// hidden matches the paths that the agent's sandbox hides.
var hidden = lazy.Regexp(`^/(home|root|tmp|var/tmp|run/user)/`)

// environment returns the variables that a restart would get. Later ones override earlier ones.
// It reports false if a file with variables cannot be read, or is under the control of a user other than u.
func (s service) environment(u subprocess.User) ([]string, bool) {
	env := []string{"CREDENTIALS_DIRECTORY=/run/credentials/" + s.unit}
	if name := s.get("User"); name != "" {
		env = append(env, "USER="+name, "LOGNAME="+name)
	}
	for _, d := range directories {
		if names := strings.Fields(s.get(d.property)); len(names) > 0 {
			env = append(env, d.variable+"="+d.parent+strings.Join(names, ":"+d.parent))
		}
	}
	env = append(env, splitQuoted(s.get("Environment"))...)
	for _, line := range linesOf(s.get("EnvironmentFiles")) {
		pattern, flag, _ := strings.Cut(line, " (ignore_errors=")
		paths, err := filepath.Glob(s.path(pattern))
		missing := len(paths) == 0 && flag != "yes)"
		if err != nil || missing || hidden().MatchString(pattern) {
			return nil, false
		}
		for _, path := range paths {
			if safefile.Trusted(path, u.UID) != nil {
				return nil, false
			}
			data, err := safefile.Bytes(path, input.MaxSettings)
			if err != nil {
				return nil, false
			}
			env = append(env, parseEnvironmentFile(string(data))...)
		}
	}
	return env, true
}

// lookup returns the last value of a variable.
func lookup(env []string, name string) string {
	for _, variable := range slices.Backward(env) {
		if value, ok := strings.CutPrefix(variable, name+"="); ok {
			return value
		}
	}
	return ""
}

const quotedText = `"(?:[^"\\]|\\(?s:.))*"|'[^']*'`

var (
	word       = lazy.Regexp(`(?:` + quotedText + `|\\.|\S)+`)
	wordPart   = lazy.Regexp(quotedText + `|\\(?s:.)`)
	escape     = lazy.Regexp(`\\(?s:.)`)
	inQuotes   = strings.NewReplacer("\\\n", "", `\"`, `"`, `\\`, `\`, `\$`, `$`, "\\`", "`")
	reference  = lazy.Regexp(`\$\$|\$\{\w+\}`)
	wholeWord  = lazy.Regexp(`^\$\w+$`)
	fileEntry  = lazy.Regexp(`(?m)^[ \t]*(\w+)[ \t]*=[ \t]*((?:(?:` + quotedText + `)[ \t]*)*)((?:\\(?s:.)|.)*)`)
	quotedPart = lazy.Regexp(quotedText)
)

// unquote returns the text of a quoted string or of an escaped character.
func unquote(part string) string {
	switch part[0] {
	case '"':
		return inQuotes.Replace(part[1 : len(part)-1])
	case '\'':
		return part[1 : len(part)-1]
	}
	return strings.TrimSuffix(part[1:], "\n")
}

// splitQuoted splits text into words, and removes their quotes.
func splitQuoted(text string) (words []string) {
	for _, w := range word().FindAllString(text, -1) {
		words = append(words, wordPart().ReplaceAllStringFunc(w, unquote))
	}
	return words
}

// parseEnvironmentFile follows systemd.exec(5): nothing is expanded, and quotes count only at the start of a value.
func parseEnvironmentFile(text string) (env []string) {
	for _, match := range fileEntry().FindAllStringSubmatch(text, -1) {
		variable := match[1] + "="
		for _, part := range quotedPart().FindAllString(match[2], -1) {
			variable += unquote(part)
		}
		env = append(env, variable+escape().ReplaceAllStringFunc(strings.TrimRight(match[3], " \t\r"), unquote))
	}
	return env
}

// expand replaces variables in a command line as systemd does: $NAME becomes any number of words, and ${NAME} is part of one.
func expand(words, env []string) (args []string) {
	for _, w := range words {
		if wholeWord().MatchString(w) {
			args = append(args, splitQuoted(lookup(env, w[1:]))...)
			continue
		}
		args = append(args, reference().ReplaceAllStringFunc(w, func(ref string) string {
			if ref == "$$" {
				return "$"
			}
			return lookup(env, ref[2:len(ref)-1])
		}))
	}
	return args
}
