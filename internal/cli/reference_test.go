package cli

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/afloat-project/afloat/internal/agent/agentcmd"
	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/cli/servercmd"
	"github.com/afloat-project/afloat/internal/engine/policy"
)

var update = flag.Bool("update", false, "rewrite the generated files")

// TestReference keeps docs/reference/cli.md what the commands say of themselves.
func TestReference(t *testing.T) {
	t.Setenv("AFLOAT_DEB_DIR", "") // is a default of some commands
	t.Setenv("AFLOAT_PACKAGES", "")
	generated(t, "docs/reference/cli.md", commandReference(New()))
}

// TestPolicyReference keeps docs/reference/policy.md what the code reads.
func TestPolicyReference(t *testing.T) {
	generated(t, "docs/reference/policy.md", policy.Reference())
}

// TestServerSettings: the file of settings that the package brings names every flag.
func TestServerSettings(t *testing.T) {
	const head = `Settings of the afloat server: the flags of "afloat server". To change one, uncomment it and edit its value.
Then run: systemctl restart afloat
`
	generated(t, "packaging/server/server.yaml", flags.Sample(head, servercmd.NewServer().Flags(), "config", "state", "socket"))
}

func generated(t *testing.T, name, want string) {
	t.Helper()
	path := filepath.Join("..", "..", name)
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Errorf("%s is out of date: run go test ./internal/cli -run %s -update", path, t.Name())
	}
}

const generatedNote = "This page is generated from the code. Do not edit it.\n"

// TestAgentReference generates docs/reference/agent-cli.md. The agent's own tests check that the
// packaged settings file names every setting.
func TestAgentReference(t *testing.T) {
	settings, err := os.ReadFile("../../packaging/agent.yaml")
	check(t, err)
	generated(t, "docs/reference/agent-cli.md", commandReference(agentcmd.New(nil))+"\n## Settings\n\n"+
		"The package installs this file as `/etc/afloat/agent.yaml`. Values are the defaults, except the examples for `name`, `labels` and `rotation`.\n"+
		"A flag on the command line overrides the setting of the same name. See also [the agent](agent.md).\n\n"+
		"```text\n"+string(settings)+"```\n")
}

// visibleCommands returns cmd and the commands below it that help lists.
func visibleCommands(cmd *cobra.Command) []*cobra.Command {
	if cmd.Hidden {
		return nil
	}
	all := []*cobra.Command{cmd}
	for _, sub := range cmd.Commands() {
		all = append(all, visibleCommands(sub)...)
	}
	return all
}

func commandReference(root *cobra.Command) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# %s commands\n\n%s`%[1]s COMMAND --help` prints the same text.\n\n| command | purpose |\n|---|---|\n", root.Name(), generatedNote)
	all := visibleCommands(root)
	for _, cmd := range all[1:] {
		fmt.Fprintf(&b, "| [%s](#%s) | %s |\n", cmd.CommandPath(), strings.ReplaceAll(cmd.CommandPath(), " ", "-"), cmd.Short)
	}
	for _, cmd := range all {
		fmt.Fprintf(&b, "\n## %s\n\n```text\n%s```\n", cmd.CommandPath(), helpText(cmd))
	}
	return b.String()
}

// homes matches defaults that depend on the user who runs the command.
var homes = regexp.MustCompile(`\(default "[^"]*/afloat[^"]*"\)`)

// helpText is a command's help without its list of subcommands. The root's flags appear only once.
func helpText(cmd *cobra.Command) string {
	own := pflag.NewFlagSet("", pflag.ContinueOnError)
	own.AddFlagSet(cmd.LocalFlags())
	cmd.InheritedFlags().VisitAll(func(f *pflag.Flag) {
		if cmd.Root().PersistentFlags().Lookup(f.Name) != f {
			own.AddFlag(f)
		}
	})
	usage, title, flagHelp := cmd.UseLine(), "Flags", own.FlagUsages()
	if cmd.HasSubCommands() && flagHelp == "" || !cmd.HasParent() {
		usage = cmd.CommandPath() + " COMMAND"
	}
	if !cmd.HasParent() {
		title = "Flags of every command"
	}
	if cmd.Root().Name() == "afloat" {
		flagHelp = homes.ReplaceAllString(flagHelp, "(default: depends on the user)")
	}
	text := fmt.Sprintf("%s\n\nUsage:\n  %s\n\nExamples:\n%s\n", strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short)), usage, cmd.Example)
	if flagHelp != "" {
		text += "\n" + title + ":\n" + flagHelp
	}
	return text
}

// codeSections are the sections of docs/reference/codes.md, indexed by group.
var codeSections = [...]struct{ title, about string }{
	reason.Hold:    {"Hold", "Why a rollout is held, paused or has ended. See also the [stop rules](stop-rules.md)."},
	reason.Wait:    {"Wait", "Why a host or a wave waits, or is skipped."},
	reason.Refusal: {"Refusal", "Why the server refused a request."},
	reason.Build:   {"Build", "Why the builder refused a patch."},
}

func TestCodesReference(t *testing.T) {
	var b strings.Builder
	b.WriteString("# Reason codes\n\n" + generatedNote + "\nJSON output has a `code` next to each reason. Match the code in scripts, because the text can change.\n" +
		"A code is unique within its section, and is never renamed or removed. New releases can add codes.\n")
	cell := strings.NewReplacer("|", `\|`, "\n", " ").Replace
	for group, section := range codeSections {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n\n| code | meaning | what to do |\n|---|---|---|\n", section.title, section.about)
		for _, e := range reason.All() {
			if int(e.Group) == group {
				fmt.Fprintf(&b, "| `%s` | %s | %s |\n", e.Code, cell(e.Meaning), cell(cmp.Or(e.Action, "Nothing.")))
			}
		}
	}
	generated(t, "docs/reference/codes.md", b.String())
}

// TestCodesAreStable compares the codes with testdata/codes.txt. With -update it adds new codes
// to that file, but never removes one.
func TestCodesAreStable(t *testing.T) {
	kebab := regexp.MustCompile(`^[a-z][a-z0-9]*(-[a-z0-9]+)*$`)
	var defined []string
	for _, e := range reason.All() {
		line := codeSections[e.Group].title + " " + string(e.Code) + "\n"
		if !kebab.MatchString(string(e.Code)) || e.Meaning == "" || slices.Contains(defined, line) {
			t.Errorf("code %q must be kebab-case, unique in its section, and have a meaning", e.Code)
		}
		defined = append(defined, line)
	}
	text, err := os.ReadFile("testdata/codes.txt")
	check(t, err)
	pinned := slices.Collect(strings.Lines(string(text)))
	for _, line := range pinned {
		if !slices.Contains(defined, line) {
			t.Errorf("code %q was removed or renamed, but scripts may match it", strings.TrimSpace(line))
		}
	}
	all := slices.Compact(slices.Sorted(slices.Values(append(pinned, defined...))))
	generated(t, "internal/cli/testdata/codes.txt", strings.Join(all, ""))
}

// TestAtNight: each command that docs/how-to/on-call.md names is run by the script of that name.
func TestAtNight(t *testing.T) {
	page, err := os.ReadFile("../../docs/how-to/on-call.md")
	if err != nil {
		t.Fatal(err)
	}
	script, err := os.ReadFile("testdata/script/at-night.txtar")
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for _, m := range regexp.MustCompile("(?m)^\\|[^|]*\\| `(afloat [^`]*)` \\|").FindAllStringSubmatch(string(page), -1) {
		if n++; !strings.Contains(string(script), "exec "+m[1]+"\n") {
			t.Errorf("the script does not run %q", m[1])
		}
	}
	if n != 18 {
		t.Errorf("%d questions, want 18", n)
	}
}
