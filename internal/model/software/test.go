package software

import (
	"regexp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Test is how a program tests its configuration. Package configtest runs it.
type Test struct {
	// Command describes it in the reference.
	Command string
	// Checks is nil for a program without a test. It returns none for a start that it cannot reproduce.
	Checks func(Start) []Check
	// KeepsUser is set if the main process never changes its user.
	KeepsUser bool
	// LoadsNoCode is set if neither arguments nor configuration can make the test run other code.
	LoadsNoCode bool
	// InitScript is set if Checks also takes a Start whose program is the script in /etc/init.d.
	InitScript bool
}

// Start is the command that a restart of a service would run.
type Start struct {
	Program string
	Args    []string
	// Wrapped is set if a script starts the program, so that the command comes from the running process.
	Wrapped bool
	// Root is set if it runs as root. Before is the unit's ExecStartPre.
	Root   bool
	Before string
	Host   Host
}

// Host answers what a test has to know beside the command. Each method returns the zero value after an error.
type Host interface {
	// Variable returns a value of the service's environment.
	Variable(name string) string
	// Tool returns the path of a tool that is installed with the program.
	Tool(name string) string
	// WorkFile returns the text of a file in the working directory of the running process.
	WorkFile(name string) string
	// Names lists a directory.
	Names(dir string) []string
}

// Check is one command of a test.
type Check struct {
	Argv []string
	// Label stands for Argv in a message, if it is set.
	Label string
	Env   []string
	// AsServer is set if it opens files that the server writes, such as zones, so that it must not be root.
	AsServer bool
	// Complaint returns what is wrong according to the exit status and the output, or "". If it is nil, any error counts.
	Complaint func(status int, output string) string
	// Confirm, if set, returns further commands for the output of a failure. That counts only if one of them succeeds.
	Confirm func(output string) [][]string
}

// command returns one check, or none unless ok is set and the program is known.
func command(ok bool, program string, args ...[]string) []Check {
	if !ok || program == "" {
		return nil
	}
	return []Check{{Argv: append([]string{program}, slices.Concat(args...)...)}}
}

func asServer(checks []Check) []Check {
	for i := range checks {
		checks[i].AsServer = true
	}
	return checks
}

// complaining makes only the first line that matches a pattern count, from the match on.
func complaining(pattern string, checks []Check) []Check {
	for i := range checks {
		checks[i].Complaint = func(status int, output string) string {
			if status == 0 {
				return ""
			}
			return regexp.MustCompile(`(?:` + pattern + `).*`).FindString(output)
		}
	}
	return checks
}

// getopt describes the test of a program that has only short options.
type getopt struct {
	// tool runs instead of the program, if it is set.
	tool string
	// flags, valued and paths are the arguments of Start.options. keep are the letters of the options that the test gets too.
	flags, valued, paths, keep string
	// needs is an option without which there is no test.
	needs string
	// add and last are the test's own arguments, before and after the kept ones.
	add, last string
	asServer  bool
	// errors is the pattern for complaining, or "".
	errors string
}

func (g getopt) checks(s Start) []Check {
	o, ok := s.options(g.flags, g.valued, g.paths)
	program := s.Program
	if g.tool != "" {
		program = s.Host.Tool(g.tool)
	}
	complete := g.needs == "" || o.last(g.needs) != nil
	checks := command(ok && complete, program, strings.Fields(g.add), o.only(g.keep), strings.Fields(g.last))
	if g.errors != "" {
		checks = complaining(g.errors, checks)
	}
	if g.asServer {
		checks = asServer(checks)
	}
	return checks
}

var relativePath = lazy.Regexp(`^(-[^=]*=)?[^-/][^=]*(/|\.(conf|cnf|cfg)$)`)

// adding returns the test of a program that takes all arguments of its start beside those of the test.
func adding(args ...string) func(Start) []Check {
	return func(s Start) []Check {
		unknownPath := s.Wrapped && slices.ContainsFunc(s.Args, relativePath().MatchString)
		return command(!unknownPath, s.Program, s.Args, args)
	}
}
