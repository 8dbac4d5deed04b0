package agentcmd

import (
	"os"
	"path/filepath"
	"testing"
)

func TestTheDaemonAndCommandsShareABootID(t *testing.T) {
	for _, c := range []struct{ name, ofInit, journaled, want string }{
		{"Docker", "kernel", "", "derived"},
		{"a new host in systemd-nspawn", "own", "", "own"},
		{"after an update without a server", "own", "own", "own"},
		{"after an upgrade of the agent", "own", "derived", "derived"},
		{"after the next restart of that container", "own", "kernel", "own"},
	} {
		root := t.TempDir()
		dir := filepath.Join(root, "proc/sys/kernel/random")
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "boot_id"), []byte(c.ofInit+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := sharedBootID(root, "kernel", "derived", func() string { return c.journaled }); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
