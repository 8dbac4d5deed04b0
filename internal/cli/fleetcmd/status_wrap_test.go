package fleetcmd

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/server/attention"
)

func widestLine(text string) (most int) {
	for line := range strings.SplitSeq(text, "\n") {
		most = max(most, columns(line))
	}
	return most
}

func TestStatusFitsItsWidth(t *testing.T) {
	const quoted = `"afloat host release web-1 --reason repaired"`
	for _, long := range []string{strings.Repeat("word ", 88), strings.Repeat("x", 341), strings.Repeat("語", 200)} {
		alert := api.Alert{Text: long + " run " + quoted, Do: "afloat host explain " + attention.Quote(long)}
		hosts := api.HostSample{Count: 1, Names: []string{long}}
		n := api.Overview{Needs: []api.Alert{alert}, Running: []api.Rollout{{Name: long}}, Updates: api.UpdateSummary{NeedReboot: hosts},
			Uncovered: []api.UncoveredFix{{Subject: long, Do: alert.Do}}, Fleet: api.FleetSummary{Kernels: []api.HostCount{{What: long}}},
			Status: api.Status{Servers: []api.Peer{{HTTPS: []string{long}}}, Shards: []api.Shard{{URL: long}}}}
		for _, wide := range []bool{false, true} {
			var out strings.Builder
			printStatus(&out, n, wide)
			if widestLine(out.String()) > statusWidth != wide || !strings.Contains(out.String(), quoted) {
				t.Errorf("with wide=%v:\n%s", wide, &out)
			}
		}
	}
}

func TestAShellReadsAWrappedCommandAlike(t *testing.T) {
	var script, want strings.Builder
	for n := 90; n < 240; n++ {
		words := []string{strings.Repeat("a", n), strings.Repeat("b", n) + ` it's \ "$語"`, "last"}
		var out strings.Builder
		wrapper{&out, statusWidth}.command("next", "printf %s. "+words[0]+" "+attention.Quote(words[1])+" last")
		if widestLine(out.String()) > statusWidth {
			t.Fatalf("too wide:\n%s", &out)
		}
		script.WriteString(strings.TrimPrefix(out.String(), "  next: "))
		want.WriteString(strings.Join(words, ".") + ".")
	}
	shell := exec.CommandContext(t.Context(), "sh")
	shell.Stdin = strings.NewReader(script.String())
	if got, err := shell.CombinedOutput(); err != nil || string(got) != want.String() {
		t.Errorf("the shell printed %.500q, %v", got, err)
	}
}
