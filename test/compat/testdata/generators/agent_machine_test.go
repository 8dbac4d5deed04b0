package agent

import (
	"testing"

	"github.com/afloat-project/afloat/internal/host/boot"
)

func TestGenerate(t *testing.T) {
	ensure(storeFingerprint(fixtureDir, filled[boot.Fingerprint]()))
}
