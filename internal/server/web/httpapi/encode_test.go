package httpapi

import (
	"bytes"
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
)

func TestEncodeMatchesTheStandardEncoder(t *testing.T) {
	one := []api.Host{{Name: "<web>"}}
	for i, v := range []any{nil, one[0], []api.Host(nil), []api.Host{}, one, slices.Repeat(one, 3000),
		[]api.Host{{Name: strings.Repeat("x", 100_000)}}, []byte("x"), []struct{ N float64 }{{1}, {math.NaN()}}} {
		var want bytes.Buffer
		wantErr := json.NewEncoder(&want).Encode(v)
		parts, err := encode(v)
		if got := bytes.Join(parts, nil); (err == nil) != (wantErr == nil) || err == nil && !bytes.Equal(got, want.Bytes()) {
			t.Errorf("value %d: got %.80q, %v; want %.80q, %v", i, got, err, want.Bytes(), wantErr)
		}
	}
}
