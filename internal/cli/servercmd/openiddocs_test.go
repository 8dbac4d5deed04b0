package servercmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/afloat-project/afloat/internal/base/flags"
)

// The providers' settings in the reference are accepted, and their names arrive as written.
func TestDocumentedOpenIDSettings(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/access.md")
	must(t, err)
	blocks, dir := strings.Split(string(page), "```yaml\n")[1:], t.TempDir()
	groups := []string{"Afloat.Operator", "example.org", "sre", "example/sre", "/sre"}
	if len(blocks) != len(groups) {
		t.Fatalf("%d providers, want %d", len(blocks), len(groups))
	}
	must(t, os.WriteFile(filepath.Join(dir, "secret"), []byte("\ufeffsecret\r\n"), 0o600))
	for i, block := range blocks {
		block, _, _ = strings.Cut(block, "```")
		must(t, os.WriteFile(filepath.Join(dir, "server.yaml"), []byte(block+"openid-client: afloat\nopenid-secret: "+dir+"/secret\n"), 0o600))
		var o accessOptions
		set := pflag.NewFlagSet("server", pflag.ContinueOnError)
		o.flags(set)
		must(t, flags.ReadFile(filepath.Join(dir, "server.yaml"), set))
		id, err := o.signIn()
		must(t, err)
		if _, ok := id.Groups[groups[i]]; !ok || id.Secret != "secret" || !strings.HasPrefix(strings.Join(id.Scopes, " "), "openid profile email") {
			t.Errorf("%sgives %+v", block, id)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
