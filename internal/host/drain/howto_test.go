package drain_test

import (
	"os"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/host/drain"
)

// TestHAProxyHowTo drains a server of a real HAProxy with the settings of the how-to page.
func TestHAProxyHowTo(t *testing.T) {
	page, err := os.ReadFile("../../../docs/how-to/drain-hosts.md")
	must(t, err)
	_, rest, _ := strings.Cut(string(page), "rotation:\n")
	settings, _, found := strings.Cut(rest, "```")
	if !found {
		t.Fatal("the page has no settings below rotation")
	}
	p := startProxy(t, "", "server web-7 unix@DIR/a.sock")
	r := drain.New(configure(t, strings.ReplaceAll(settings, "10.0.0.5:9999", p.Socket())), t.TempDir())
	if configured, err := r.Check(t.Context()); !configured || err != nil {
		t.Fatalf("configured: %t, error: %v", configured, err)
	}
	_, end := p.session()
	stays(t, r, "1 session")
	end()
	out(t, r)
}
