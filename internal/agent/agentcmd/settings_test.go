package agentcmd

import (
	"flag"
	"os"
	"testing"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/base/flags"
)

var update = flag.Bool("update", false, "write the generated file anew")

// TestSettings: the file of settings that the package brings names every flag.
func TestSettings(t *testing.T) {
	const path, head = "../../../packaging/agent.yaml", `Settings of this host's afloat agent: the flags of "afloat-agent run". They count from its next start:
systemctl restart afloat-agent
`
	want := flags.Sample(head, New(func() (agent.Options, error) { return agent.Options{}, nil }).PersistentFlags(), "config", "state")
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s is not what the flags are (%v); go test ./internal/agent/agentcmd -run TestSettings -update writes it anew", path, err)
	}
}
