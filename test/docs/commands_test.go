package docs

import (
	"cmp"
	"errors"
	"fmt"
	"go/scanner"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/afloat-project/afloat/internal/agent/agentcmd"
	"github.com/afloat-project/afloat/internal/cli"
)

var (
	// shellWord matches one word with its quotes, or a character that ends a command.
	shellWord = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|[^\s"'|;&<>()#])(?:"[^"]*"|'[^']*'|[^\s"'|;&<>()])*|[|;&<>()#]`)
	// commandName matches a word that can only be meant as a subcommand, and not as a placeholder.
	commandName = regexp.MustCompile(`^[a-z][a-z-]*$`)
	unquote     = strings.NewReplacer(`"`, "", "'", "")
)

// invocations returns the words of each call of afloat or afloat-agent in a line of shell.
func invocations(line string) (calls [][]string) {
	var words []string
	for _, word := range append(shellWord.FindAllString(line, -1), ";") {
		switch {
		case len(word) == 1 && strings.Contains("|;&<>()#", word):
			if len(words) > 0 && (words[0] == "afloat" || words[0] == "afloat-agent") {
				calls = append(calls, words)
			}
			if words = nil; word == "#" {
				return calls
			}
		case len(words) > 0:
			words = append(words, unquote.Replace(word))
		case word != "sudo" && word != "$" && !strings.Contains(word, "="):
			words = append(words, strings.TrimPrefix(word, "bin/"))
		}
	}
	return calls
}

// newProgram returns the command tree of afloat or afloat-agent.
func newProgram(name string) (root *cobra.Command) {
	if name == "afloat-agent" {
		root = agentcmd.New(nil)
	} else {
		root = cli.New()
	}
	root.InitDefaultCompletionCmd()
	root.InitDefaultHelpCmd()
	return root
}

// sharedPrograms are for the checks of names. A tree remembers the flags that it has parsed, so other checks need a new one.
var sharedPrograms = map[string]*cobra.Command{"afloat": newProgram("afloat"), "afloat-agent": newProgram("afloat-agent")}

// find returns the command that the words name, and its arguments.
func find(root *cobra.Command, words []string, allowHidden bool) (*cobra.Command, []string, error) {
	cmd, args, _ := root.Find(words[1:]) // the next check also covers groups, for which Find gives no error
	if cmd.HasAvailableSubCommands() && len(args) > 0 && commandName.MatchString(args[0]) {
		return nil, nil, fmt.Errorf("%s has no command %q", cmd.CommandPath(), args[0])
	}
	for c := cmd; c != nil && !allowHidden; c = c.Parent() {
		if c.Hidden {
			return nil, nil, fmt.Errorf("%s is an old spelling", c.CommandPath())
		}
	}
	cmd.InitDefaultHelpFlag()
	cmd.InitDefaultVersionFlag()
	return cmd, args, nil
}

// checkComplete parses a whole command line as the program does, without running it.
func checkComplete(words []string, allowHidden bool) error {
	cmd, args, err := find(newProgram(words[0]), words, allowHidden)
	if err != nil {
		return err
	}
	if err := cmd.ParseFlags(args); err != nil || cmd.Flags().Changed("help") {
		return err
	}
	return cmp.Or(cmd.ValidateArgs(cmd.Flags().Args()), cmd.ValidateRequiredFlags(), cmd.ValidateFlagGroups())
}

// checkMention checks only the names of the command and its flags, because prose leaves out arguments.
func checkMention(words []string, allowHidden bool) error {
	cmd, args, err := find(sharedPrograms[words[0]], words, allowHidden)
	if err != nil {
		return err
	}
	cmd.InheritedFlags() // merges them into Flags
	if end := slices.Index(args, "--"); end >= 0 {
		args = args[:end]
	}
	for _, arg := range args {
		name, _, _ := strings.Cut(arg, "=")
		if unknown, ok := errors.AsType[*pflag.NotExistError](cmd.Flags().Parse([]string{name})); ok && !strings.Contains(name, "%") {
			return unknown
		}
	}
	return nil
}

func checkLine(line string, allowHidden bool, check func([]string, bool) error) (problems []string) {
	for _, words := range invocations(line) {
		if err := check(words, allowHidden); err != nil {
			problems = append(problems, fmt.Sprintf("%s: %v", strings.Join(words, " "), err))
		}
	}
	return problems
}

func TestCommands(t *testing.T) {
	checkPages(t, func(p page) (problems []string) {
		old := p.path == "docs/reference/upgrades.md" // lists the old spellings
		for _, m := range spanPattern.FindAllStringSubmatch(p.prose, -1) {
			problems = append(problems, checkLine(m[1], old, checkMention)...)
		}
		for _, b := range p.blocks {
			for line := range strings.Lines(strings.ReplaceAll(b.text, "\\\n", " ")) {
				if b.language == "sh" || strings.HasPrefix(line, "$ ") {
					problems = append(problems, checkLine(line, old, checkComplete)...)
				}
			}
		}
		return problems
	},
		"`afloat absent`", "`afloat rollout absent r1`", "`afloat status --absent`", "`afloat hosts`", "`afloat-agent absent`",
		"```sh\nafloat rollout start\n```", "```sh\ntrue && afloat token create \\\n --ttl soon\n```", "```console\n$ afloat status extra\n```")
}

// TestCommandsInMessages checks the commands that hints and help texts put in quotes.
func TestCommandsInMessages(t *testing.T) {
	quoted, checked := regexp.MustCompile("[\"`](afloat(?:-agent)? [^\"`\n]*)"), 0
	for _, file := range files(t, ".go") {
		if !strings.HasPrefix(file, "internal/") || strings.HasSuffix(file, "_test.go") {
			continue
		}
		for _, text := range stringLiterals(read(t, file)) {
			for _, m := range quoted.FindAllStringSubmatch(text, -1) {
				checked++
				for _, problem := range checkLine(m[1], false, checkMention) {
					t.Errorf("%s: %s", file, problem)
				}
			}
		}
	}
	if checked == 0 {
		t.Error("found no message that quotes a command")
	}
}

func stringLiterals(source string) (texts []string) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), []byte(source), nil, 0)
	for _, kind, literal := s.Scan(); kind != token.EOF; _, kind, literal = s.Scan() {
		if text, err := strconv.Unquote(literal); kind == token.STRING && err == nil {
			texts = append(texts, text)
		}
	}
	return texts
}

func TestMakeTargets(t *testing.T) {
	makefile, call := read(t, "Makefile")+read(t, "test/suites.mk"), regexp.MustCompile("(?m)(?:`|^)make ([a-z][a-z0-9-]*)")
	checkPages(t, func(p page) (problems []string) {
		text := strings.Join(spanPattern.FindAllString(p.prose, -1), "\n")
		for _, b := range p.blocks {
			text += "\n" + b.text
		}
		for _, m := range call.FindAllStringSubmatch(text, -1) {
			if !strings.Contains(makefile, "\n"+m[1]+":") {
				problems = append(problems, "the Makefile has no target "+m[1])
			}
		}
		return problems
	}, "`make absent`", "```sh\nmake absent\n```")
}
