package agent

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/agent/client"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/boot"
)

// fingerprintFile holds the fingerprint of the machine that has joined.
const fingerprintFile = "machine.json"

func storeFingerprint(state string, f boot.Fingerprint) error {
	return safefile.ReplaceJSON(filepath.Join(state, fingerprintFile), f, "", 0o600)
}

// joinedOn returns the fingerprint of the machine that has joined. It is empty if that is not known.
func joinedOn(state string) (joined boot.Fingerprint) {
	data, err := safefile.Bytes(filepath.Join(state, fingerprintFile), 1<<10)
	if err != nil || json.Unmarshal(data, &joined) != nil {
		return boot.Fingerprint{}
	}
	return joined
}

// isCopy reports whether the machine has an identity that is not its alone, by its own fingerprint or by the server's word.
func isCopy(state string, here boot.Fingerprint, unattended bool) bool {
	id, err := client.LoadIdentity(state)
	return err == nil && isCopyBy(joinedOn(state), here, id.Shared(state), unattended)
}

// isCopyBy decides isCopy. The server tells the original too that its identity is shared, so an
// unattended join spares the machine whose firmware proves that it is the original.
func isCopyBy(joined, here boot.Fingerprint, shared, unattended bool) bool {
	spared := unattended && here.ProductUUID != "" && here.ProductUUID == joined.ProductUUID
	return joined.Differs(here) || shared && !spared
}

// checkFingerprint warns if the machine is not the one that has joined. It still runs as that host,
// because it may have replaced it. A host that joined with an earlier agent gets its fingerprint here.
func (a *Agent) checkFingerprint() {
	_, err := os.Stat(filepath.Join(a.o.State, fingerprintFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if err := storeFingerprint(a.o.State, a.o.Fingerprint); err != nil {
			a.o.Log.Warn("cannot record the machine's fingerprint", "err", err)
		}
	case joinedOn(a.o.State).Differs(a.o.Fingerprint):
		a.o.Log.Warn(`the host's identity was created on another machine; if that one still runs, run "afloat-agent join" here`, "host", a.id.Host)
	}
}
