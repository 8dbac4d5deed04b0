package lab

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestAgentSettings(t *testing.T) {
	flags := settingsOf([]string{"--proven-after=1s", "--replaceable", "--log", "debug", "--proven-after=2s", "--bundle-cache="})
	const block = "\n# BEGIN afloat lab\nlog: \"debug\"\nproven-after: \"2s\"\nreplaceable: \"true\"\nrotation: {}\n# END afloat lab\n"
	// true stands for today's agent, and false for one without version -o.
	for agent, want := range map[string]map[string]string{
		"/bin/true":  {"afloat/agent.yaml": "name: mine\n" + block, "afloat/rotation.json": "", "default/afloat-agent": ""},
		"/bin/false": {"afloat/agent.yaml": "name: mine\n# BEGIN afloat lab\nlog: warn\n# END afloat lab\n", "afloat/rotation.json": "{}\n", "default/afloat-agent": "RUN_FLAGS=--x\n"},
	} {
		root := t.TempDir()
		setup := `mkdir -p etc/afloat etc/default; ln -s "$5" afloat-agent; PATH=$1:$PATH; echo old >etc/afloat/rotation.json
printf 'name: mine\n# BEGIN afloat lab\nlog: warn\n# END afloat lab\n' >etc/afloat/agent.yaml
`
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", setup+configureScript, "sh", root, flags, "{}", "--x", agent)
		cmd.Dir = root
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		for name, text := range want {
			if got, _ := os.ReadFile(filepath.Join(root, "etc", name)); string(got) != text { // empty if it is missing
				t.Errorf("%s: %s is %q, want %q", agent, name, got, text)
			}
		}
	}
}
