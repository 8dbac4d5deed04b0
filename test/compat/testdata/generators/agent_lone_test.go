package agent

import (
	"path/filepath"
	"testing"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

func TestGenerate(t *testing.T) {
	state, followed := filled[loneState](), filled[Feed]()
	state.Version, followed.Version = stateVersion, stateVersion
	ensure(safefile.ReplaceJSON(filepath.Join(fixtureDir, loneFile), state, "", 0o600))
	ensure(safefile.ReplaceJSON(filepath.Join(fixtureDir, feedFile), followed, "", 0o600))
}
