package harm

import (
	"context"
	"os"
	"path/filepath"
	"testing"
)

func TestNetworkdIsNotAskedIfSELinuxDropsItsReply(t *testing.T) {
	for _, c := range []struct {
		enforce, domain string
		wantAsked       bool
	}{{"1", "initrc_t", false}, {"0", "initrc_t", true}, {"1", "unconfined_service_t", true}} {
		asked := false
		h := Host{Root: t.TempDir(), Ask: func(context.Context, string, ...string) (string, error) {
			asked = true
			return "", nil
		}}
		for name, text := range map[string]string{"sys/fs/selinux/enforce": c.enforce, "proc/self/attr/current": "system_u:system_r:" + c.domain + ":s0\x00"} {
			path := filepath.Join(h.Root, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if things := h.foreignToNetworkd(t.Context()); asked != c.wantAsked || len(things) != 1 {
			t.Errorf("enforce %s as %s: asked is %t, and %q is at stake", c.enforce, c.domain, asked, things)
		}
	}
}
