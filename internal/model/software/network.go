package software

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Network is what a program's listening sockets mean for the other hosts that run it.
type Network struct {
	// Names is a pattern of its executables, and of its services without instance and ".service".
	Names  string
	Quorum Quorum
	// Forwards reports whether it passes plain TCP on, so that other hosts may reach any port through it.
	// It is nil for a program that never does. When says the same for people.
	Forwards func(Running) bool
	When     string
}

// Quorum says whether the hosts of a program may need a majority to work.
type Quorum int

// The values of Quorum.
const (
	UnknownQuorum Quorum = iota
	// NoQuorum is a program that works on each host by itself, however it is configured.
	NoQuorum
	// Clustered is a program that may be a member of a cluster, even if it listens only on loopback.
	Clustered
)

// Running is a process of a program.
type Running struct {
	// Program is the path of its executable, and Args are the words of its command line.
	Program string
	Args    []string
	// Read returns the texts of a file, or of those in one directory that match a pattern.
	// It reports false if it cannot read or trust one of them.
	Read func(pattern string) ([]string, bool)
}

func noQuorum(names string) Network  { return Network{Names: names, Quorum: NoQuorum} }
func clustered(names string) Network { return Network{Names: names, Quorum: Clustered} }

// networkPattern has one group for each of its rows.
type networkPattern struct {
	names *regexp.Regexp
	rows  []Network
}

var networks = sync.OnceValue(func() (all networkPattern) {
	var groups []string
	for _, p := range Programs() {
		if p.Network.Names != "" {
			groups = append(groups, "("+strings.ReplaceAll(p.Network.Names, "(", "(?:")+")")
			all.rows = append(all.rows, p.Network)
		}
	}
	all.names = regexp.MustCompile(`^(?:` + strings.Join(groups, "|") + `)$`)
	return all
})

// NetworkOf returns what is known of an executable's or a service's base name, or the zero value.
func NetworkOf(name string) Network {
	groups := networks().names.FindStringSubmatch(name)
	if groups == nil {
		return Network{}
	}
	return networks().rows[slices.Index(groups[1:], name)]
}

func always(Running) bool { return true }

// sshForwards reports whether an SSH client has a forward on its command line. Peers are alike, so one
// that leads to a peer implies one that leads here.
func sshForwards(p Running) bool {
	return slices.ContainsFunc(p.Args, func(arg string) bool {
		options, isOption := strings.CutPrefix(arg, "-")
		byLetter := isOption && strings.ContainsAny(options, "RL")
		lower := strings.ToLower(arg)
		return byLetter || strings.Contains(lower, "remoteforward") || strings.Contains(lower, "localforward")
	})
}

// valuesOf returns the words that follow an option.
func (p Running) valuesOf(option string) (values []string) {
	for i := 1; i < len(p.Args); i++ {
		if p.Args[i-1] == option {
			values = append(values, p.Args[i])
		}
	}
	return values
}

// nginxForwards reports whether nginx has a stream block, or its configuration is unknown.
func nginxForwards(p Running) bool {
	file := "/etc/nginx/nginx.conf"
	named := slices.ContainsFunc(p.Args, func(arg string) bool { return strings.HasPrefix(arg, "-c") })
	if files := p.valuesOf("-c"); len(files) > 0 {
		file = files[len(files)-1]
	} else if named || path.Dir(p.Program) != "/usr/sbin" { // a local build has another default
		return true
	}
	filesLeft := maxIncludes
	return !path.IsAbs(file) || hasStream(p, file, path.Dir(file), &filesLeft)
}

// maxIncludes ends a configuration that includes itself.
const maxIncludes = 256

var nginxWords = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?s)#[^\n]*|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[{};]|(?:\\.|\$\{|[^\s{;])+`)
})

// hasStream reads the top level of some files of nginx, and of those that it includes.
func hasStream(p Running, pattern, dir string, filesLeft *int) bool {
	texts, ok := p.Read(pattern)
	*filesLeft -= len(texts)
	if !ok || *filesLeft < 0 {
		return true
	}
	depth, previous := 0, ""
	for _, word := range nginxWords().FindAllString(strings.Join(texts, "\n"), -1) {
		if strings.HasPrefix(word, "#") {
			continue
		}
		name := strings.Trim(word, `"'`)
		if depth == 0 && previous == "include" {
			if !path.IsAbs(name) {
				name = path.Join(dir, name)
			}
			if hasStream(p, name, dir, filesLeft) {
				return true
			}
		}
		switch word {
		case "{":
			if depth == 0 && previous == "stream" {
				return true
			}
			depth++
		case "}":
			depth--
		}
		previous = name
	}
	return depth != 0 // the text was not understood
}

// haproxyForwards reports whether HAProxy accepts connections in another mode than HTTP, or its configuration is unknown.
func haproxyForwards(p Running) bool {
	files := p.valuesOf("-f")
	if len(files) == 0 || slices.Contains(p.Args, "--") {
		return true
	}
	var config []string
	for _, file := range files {
		texts, ok := p.Read(file)
		if !ok { // it may be a directory
			texts, ok = p.Read(path.Join(file, "*.cfg"))
		}
		if !ok || !path.IsAbs(file) {
			return true
		}
		config = append(config, texts...)
	}
	return len(config) == 0 || acceptsPlainTCP(strings.Join(config, "\n"))
}

// acceptsPlainTCP reports whether a frontend or listen section has the mode tcp, which is also HAProxy's default.
// It does not follow "from", so such a section counts unless it names its own mode.
func acceptsPlainTCP(config string) bool {
	section, mode, defaultMode := "", "", ""
	plain := func() bool { return (section == "frontend" || section == "listen") && mode != "http" }
	for line := range strings.Lines(config) {
		line, _, _ = strings.Cut(line, "#")
		words := append(strings.Fields(line), "", "")
		switch words[0] {
		case "mode":
			mode = words[1]
			if plain() { // a conditional block may name another mode later
				return true
			}
		case "defaults", "frontend", "listen", "backend", "global":
			if plain() {
				return true
			}
			if section == "defaults" {
				defaultMode = mode
			}
			section, mode = words[0], defaultMode
			if section == "defaults" || slices.Contains(words, "from") {
				mode = ""
			}
		}
	}
	return plain()
}
