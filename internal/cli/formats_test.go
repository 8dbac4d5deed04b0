package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goccy/go-yaml"
	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/agent/agentcmd"
	"github.com/afloat-project/afloat/internal/base/output"
)

// reportNothing lists the commands that have no result of their own to print.
var reportNothing = map[string]string{
	"afloat server":              "a daemon",
	"afloat demo":                "a daemon",
	"afloat-agent run":           "a daemon",
	"afloat-agent watchdog":      "a daemon",
	"afloat-agent health-url":    "a daemon",
	"afloat-agent shutdown-mark": "a silent hook of the init system",
	"afloat lab exec":            "passes on another program's output",
	"afloat lab provider":        "speaks the provider protocol, which is JSON",
}

// notScripted lists the commands whose documents need more than a script has.
var notScripted = map[string]string{
	"afloat server netconsole": "UDP packets: see TestNetconsole",
	"afloat cve explain":       "CVE data: cves.txtar compares it with cves --explain, and checks that document",
	"afloat cve fix":           "a kit: cves.txtar compares it with cves --fix",
	"afloat kernel fetch":      "a kit: see TestPatchSet",
	"afloat kernel add":        "a kernel's build tree",
	"afloat publish approve":   "a kit, and a fix with a warning",
	"afloat lab up":            "guests",
	"afloat host release":      "a quarantined host",
	"afloat lab demo":          "guests",
	"afloat cluster forget":    "a second shard that is offline",
	"afloat-agent install":     "a program outside /tmp",
	"afloat-agent busy":        "root, and ten seconds",
	"afloat-agent preflight":   "a boot loader",
	"afloat-agent exchange":    "a real kernel module",
}

// documentLine matches a script's check of a document, and captures the command line.
var documentLine = regexp.MustCompile(`(?m)^(?:\[root\] )?(?:! )?(?:json|formats) '[^']*' (.*)$`)

func TestEveryCommandOffersFormats(t *testing.T) {
	roots := map[string]*cobra.Command{"afloat": New(), "afloat-agent": agentcmd.New(nil)}
	scripted := map[*cobra.Command]bool{}
	scripts, err := filepath.Glob("testdata/script/*.txtar")
	check(t, err)
	for _, script := range scripts {
		text, err := os.ReadFile(script)
		check(t, err)
		for _, m := range documentLine.FindAllStringSubmatch(string(text), -1) {
			words := strings.Fields(m[1])
			if words[0] == "package-agent" { // the agent of the host that the next word names
				words = append([]string{"afloat-agent"}, words[2:]...)
			}
			cmd, _, err := roots[words[0]].Find(words[1:])
			check(t, err)
			scripted[current(cmd)] = true
		}
	}
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
		switch path, offers := current(cmd).CommandPath(), offersFormats(cmd); {
		case !offers && (onlyGroups(cmd) || reportNothing[path] != ""):
		case !offers:
			t.Errorf("%s lacks -o json and -o yaml: call output.AddFlags, or list it in reportNothing", path)
		case reportNothing[path] != "":
			t.Errorf("%s offers the formats: remove it from reportNothing", path)
		case !scripted[current(cmd)] && notScripted[path] == "":
			t.Errorf("no script checks the document of %s: add a json or formats line", path)
		}
	}
	for _, root := range roots {
		walk(root)
	}
}

// onlyGroups reports whether cmd does nothing but hold other commands.
func onlyGroups(cmd *cobra.Command) bool {
	return cmd.HasSubCommands() && !cmd.LocalNonPersistentFlags().HasFlags()
}

// offersFormats reports whether --format takes both formats and refuses others, and -o exists.
func offersFormats(cmd *cobra.Command) bool {
	flags := cmd.Flags()
	return flags.ShorthandLookup("o") != nil && flags.Set("format", "json") == nil && flags.Set("format", "yaml") == nil &&
		output.Structured(cmd) && strings.Contains(output.Hint(flags.Set("format", "xml")), "json")
}

// json PATTERN COMMAND... runs a command with --format json. Standard output must hold only JSON,
// whose compact form matches the pattern. With "!" the command must fail, and still print that.
func jsonDocument(ts *testscript.TestScript, neg bool, args []string) {
	var compact bytes.Buffer
	for in := json.NewDecoder(strings.NewReader(runFormat(ts, neg, args[1:], "json"))); ; {
		var doc json.RawMessage
		err := in.Decode(&doc)
		if errors.Is(err, io.EOF) {
			break
		}
		ts.Check(err)
		ts.Check(json.Compact(&compact, doc))
	}
	if compact.Len() == 0 || !regexp.MustCompile(args[0]).Match(compact.Bytes()) {
		ts.Fatalf("no match for %s in %s", args[0], &compact)
	}
}

// formats PATTERN COMMAND... is json for a command that may be repeated: its YAML must hold the
// same keys and values, apart from the differences of releasedYAML.
func sameFormats(ts *testscript.TestScript, neg bool, args []string) {
	var fromYAML, fromJSON any
	text := runFormat(ts, neg, args[1:], "yaml")
	ts.Check(yaml.Unmarshal([]byte(text), &fromYAML))
	data, err := json.Marshal(fromYAML) // gives numbers the same type
	ts.Check(err)
	ts.Check(json.Unmarshal(data, &fromYAML))
	jsonDocument(ts, neg, args)
	ts.Check(json.Unmarshal([]byte(ts.ReadFile("stdout")), &fromJSON))
	same := reflect.DeepEqual
	if cmd, _, err := New().Find(args[2:]); err == nil && args[1] == "afloat" {
		if r, ok := releasedYAML[strings.TrimPrefix(cmd.CommandPath(), "afloat ")]; ok {
			same = func(y, j any) bool { return sameReleased(y, j, r.Group) }
		}
	}
	if !same(fromYAML, fromJSON) || strings.HasPrefix(text, "{\n") {
		ts.Fatalf("the YAML is not the JSON's translation")
	}
}

func runFormat(ts *testscript.TestScript, neg bool, line []string, format string) string {
	if err := ts.Exec(line[0], slices.Concat(line[1:], []string{"--format", format})...); (err != nil) != neg {
		ts.Fatalf("%v: unexpected result: %v", line, err)
	}
	return ts.ReadFile("stdout")
}

// jetstream starts a NATS server until the script ends, and sets JETSTREAM to its address.
func jetStream(ts *testscript.TestScript, _ bool, _ []string) {
	node, err := natsserver.NewServer(&natsserver.Options{Host: "127.0.0.1", Port: -1, NoSigs: true, NoLog: true, JetStream: true, StoreDir: ts.MkAbs("jetstream")})
	ts.Check(err)
	node.Start()
	ts.Defer(func() { node.Shutdown(); node.WaitForShutdown() })
	if !node.ReadyForConnections(time.Minute) {
		ts.Fatalf("NATS did not start")
	}
	ts.Setenv("JETSTREAM", node.ClientURL())
}
