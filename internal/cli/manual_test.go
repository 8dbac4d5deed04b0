package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/porttest"
	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
)

// TestManual runs the examples of the how-to pages on operating the server and the publisher.
func TestManual(t *testing.T) {
	t.Parallel()
	testscript.Run(t, manualParams(t, "testdata/manual"))
}

// TestManualBuild runs the example that needs a kit.
func TestManualBuild(t *testing.T) {
	kittest.Open(t, "debian:6.1.0-47-amd64")
	cache, err := os.UserCacheDir()
	check(t, err)
	patch, err := filepath.Abs("../../examples/proc-version.patch")
	check(t, err)
	testscript.Run(t, manualParams(t, "testdata/manual/kit", "XDG_CACHE_HOME="+cache, "AFLOAT_KITS="+os.Getenv("AFLOAT_KITS"), "PATCH="+patch))
}

func manualParams(t *testing.T, dir string, vars ...string) testscript.Params {
	t.Helper()
	p := scriptParams(t, dir)
	setup := p.Setup
	p.Setup = func(e *testscript.Env) error {
		e.Vars = append(e.Vars, vars...)
		return setup(e)
	}
	p.Cmds["example"], p.Cmds["follow"], p.Cmds["natscluster"] = saveExample, followExample, startNATSCluster
	return p
}

var (
	// manualCode matches a fenced block with its indentation, or a span of code.
	manualCode = regexp.MustCompile("(?ms)^( *)```\\w+\n(.*?)^ *```$|`([^`\n]+)`")
	// outsideScript matches what would reach beyond the script's own directory and loopback addresses.
	outsideScript = regexp.MustCompile(`(?m)^[^#\n]*(://[a-zA-Z]|[ @]/etc/|/var/lib/|systemctl|apt-get)`)
)

// manualExample returns the first code that contains a text in the how-to $PAGE, after replacing pairs of strings.
func manualExample(ts *testscript.TestScript, text string, pairs []string) string {
	page, err := os.ReadFile("../../docs/how-to/" + ts.Getenv("PAGE") + ".md")
	ts.Check(err)
	for _, m := range manualCode.FindAllStringSubmatch(string(page), -1) {
		code := strings.ReplaceAll("\n"+m[2]+m[3], "\n"+m[1], "\n")
		if !strings.Contains(code, text) {
			continue
		}
		for pair := range slices.Chunk(pairs, 2) {
			if !strings.Contains(code, pair[0]) {
				ts.Fatalf("the example lacks %q:%s", pair[0], code)
			}
			code = strings.ReplaceAll(code, pair[0], pair[1])
		}
		if line := outsideScript.FindString(strings.ReplaceAll(code, ts.Getenv("WORK"), "WORK")); line != "" {
			ts.Fatalf("the example needs another replacement: %s", line)
		}
		return code
	}
	ts.Fatalf("%s has no example with %q", ts.Getenv("PAGE"), text)
	return ""
}

// example FILE TEXT [OLD NEW]... saves an example as a file.
func saveExample(ts *testscript.TestScript, _ bool, args []string) {
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(manualExample(ts, args[1], args[2:])), 0o600))
}

// follow TEXT [OLD NEW]... runs an example in a shell. With !, it must fail.
func followExample(ts *testscript.TestScript, neg bool, args []string) {
	code := manualExample(ts, args[0], args[1:])
	if err := ts.Exec("sh", "-euc", code); (err != nil) != neg {
		ts.Fatalf("%s\nended with: %v", code, err)
	}
}

// natscluster FILE... starts three NATS nodes with these configuration files, and sets $N1 to $N3 and $MONITORS.
func startNATSCluster(ts *testscript.TestScript, _ bool, files []string) {
	peers := []string{porttest.Addr(ts), porttest.Addr(ts), porttest.Addr(ts)}
	var nodes []*natsserver.Server
	var monitors []string
	for i, peer := range peers {
		name, listen, monitor := fmt.Sprint("N", i+1), porttest.Addr(ts), porttest.Addr(ts)
		config := fmt.Sprintf("server_name: %s\nlisten: %q\nhttp: %q\ncluster {name: test, listen: %q, routes: [\"nats://%s\"]}\ninclude %s\n",
			name, listen, monitor, peer, strings.Join(peers, `", "nats://`), strings.Join(files, "\ninclude "))
		ts.Check(os.WriteFile(ts.MkAbs(name+".conf"), []byte(config), 0o600))
		options, err := natsserver.ProcessConfigFile(ts.MkAbs(name + ".conf"))
		ts.Check(err)
		options.StoreDir, options.NoSigs, options.NoLog = ts.MkAbs(name), true, true
		node, err := natsserver.NewServer(options)
		ts.Check(err)
		node.Start()
		ts.Defer(func() { node.Shutdown(); node.WaitForShutdown() })
		ts.Setenv(name, listen)
		nodes, monitors = append(nodes, node), append(monitors, "http://"+monitor)
	}
	ts.Setenv("MONITORS", strings.Join(monitors, ","))
	leadsAll := func(node *natsserver.Server) bool { return len(node.JetStreamClusterPeers()) == len(nodes) }
	if !polltest.Eventually(func() bool { return slices.ContainsFunc(nodes, leadsAll) }) {
		ts.Fatalf("the NATS nodes have formed no cluster")
	}
}
