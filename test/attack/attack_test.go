package attack

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/cli"
	"github.com/afloat-project/afloat/internal/server/store/natstest"
)

func TestMain(m *testing.M) {
	natstest.Node()
	testscript.Main(m, map[string]func(){
		"afloat":       func() { os.Exit(cli.Main()) },
		"afloat-agent": func() { agenttest.Main() },
		"afloat-crowd": crowdMain,
		"bare-nats":    bareNATSMain,
	})
}

// Attack is one thing that somebody tries. Each has a server of its own.
type Attack struct {
	Name string // what the attacker wants, in a few words
	// Try returns what the attacker got, "" if it was refused.
	Try func(t *testing.T, w *World) string
	// Long attacks are left out where AFLOAT_ATTACK is not "all".
	Long bool
}

func attacks() []Attack {
	return slices.Concat(
		records(),
		replies(),
		floods(),
		strangers(),
		identities(),
		returns(),
		stolen(),
		oldKeys(),
		evidence(),
		witnesses(),
		bombs(),
		trails(),
		questions(),
		disks(),
		guests(),
		limitedCallers(),
	)
}

// TestAttacks plays them all. `make attack` shows its last line.
func TestAttacks(t *testing.T) {
	refused, succeeded := 0, 0
	for _, a := range attacks() {
		t.Run(a.Name, func(t *testing.T) {
			if a.Long && os.Getenv("AFLOAT_ATTACK") != "all" {
				t.Skip("long: make attack plays it")
			}
			if got := a.Try(t, newWorld(t)); got != "" {
				succeeded++
				t.Errorf("the attacker got it: %s", got)
				return
			}
			if !t.Failed() {
				refused++
			}
		})
	}
	fmt.Printf("attack: %d refused, %d succeeded\n", refused, succeeded)
}
