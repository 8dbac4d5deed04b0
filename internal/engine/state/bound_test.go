package state

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// The log takes entries of 512 KiB, whatever the words in them need as JSON.
func TestCutMeasuresWhatIsStored(t *testing.T) {
	var r Record
	for i := range 2000 {
		escaped := bundle.Digest(strings.Repeat("<", 100))
		r.Adopts = append(r.Adopts, Adopt{Host: fleet.HostID(fmt.Sprintf("h%031d", i)), Live: escaped})
		r.Successions = append(r.Successions, Succession{Old: fleet.HostID(escaped), New: fleet.HostID(escaped)})
	}
	cut := r.Cut()
	data, err := json.Marshal(r)
	if err != nil || len(data) > 512<<10 || !cut || len(r.Adopts) < 100 {
		t.Errorf("%v: a record of %d bytes with %d adopted hosts", err, len(data), len(r.Adopts))
	}
}
