package feed

import (
	"testing"

	"github.com/afloat-project/afloat/internal/model/cve"
)

func TestFeedTakesTheLargestCVEFile(t *testing.T) {
	if MaxCVEs != cve.MaxFile {
		t.Errorf("MaxCVEs is %d, want %d", MaxCVEs, cve.MaxFile)
	}
}
