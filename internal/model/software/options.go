package software

import (
	"path/filepath"
	"strings"
)

// option is one option of a command line, such as "-c" with a file.
type option struct{ name, value string }

type options []option

// parseOptions reads a command line as getopt does. flags and valued are the letters of the options
// without and with a value. It reports false for any other argument.
//
// systemctl and process titles show arguments without their quotes. So a word that is no option
// continues the value before it, as in "-g daemon on;".
func parseOptions(args []string, flags, valued string) (parsed options, ok bool) {
	open := false // whether the last option takes a value
	for _, arg := range args {
		if open && (parsed[len(parsed)-1].value == "" || !strings.HasPrefix(arg, "-")) {
			last := &parsed[len(parsed)-1]
			last.value = strings.TrimPrefix(last.value+" "+arg, " ")
			continue
		}
		letters, isOption := strings.CutPrefix(arg, "-")
		if !isOption {
			return nil, false
		}
		for open = false; letters != "" && !open; letters = letters[1:] {
			o := option{name: "-" + letters[:1]}
			if open = strings.Contains(valued, letters[:1]); open {
				o.value = letters[1:]
			} else if !strings.Contains(flags, letters[:1]) {
				return nil, false
			}
			parsed = append(parsed, o)
		}
	}
	return parsed, true
}

// only returns the options that have one of some letters, as arguments.
func (all options) only(letters string) (args []string) {
	for _, o := range all {
		if !strings.Contains(letters, o.name[1:]) {
			continue
		}
		args = append(args, o.name)
		if o.value != "" {
			args = append(args, o.value)
		}
	}
	return args
}

// last returns the last value of an option as the only argument, or no arguments.
func (all options) last(name string) (args []string) {
	for _, o := range all {
		if o.name == name {
			args = []string{o.value}
		}
	}
	return args
}

// relative reports whether an option with one of some letters has a relative path.
func (all options) relative(letters string) bool {
	for _, o := range all {
		if strings.Contains(letters, o.name[1:]) && !filepath.IsAbs(o.value) {
			return true
		}
	}
	return false
}

// options parses the program's arguments. paths are the letters of the options whose values depend
// on the working directory, which is unknown behind a script.
func (s Start) options(flags, valued, paths string) (options, bool) {
	parsed, ok := parseOptions(s.Args, flags, valued)
	unknownPath := s.Wrapped && parsed.relative(paths)
	return parsed, ok && !unknownPath
}
