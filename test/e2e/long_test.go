package e2e

import (
	"os"
	"testing"
)

// skipUnlessLong leaves a test out of make test-system, to keep CI short.
func skipUnlessLong(t *testing.T) {
	t.Helper()
	if os.Getenv("AFLOAT_E2E") == "" {
		t.Skip("make e2e runs it, with AFLOAT_E2E=1")
	}
}
