package api

import (
	"strings"
	"testing"
)

func TestPartOfACVEHistoryIsAnError(t *testing.T) {
	const whole = `[{"host": "a"}, {"host": "b"}]`
	for end := range len(whole) + 1 {
		hosts := ""
		err := new(Client).readCVERecords(strings.NewReader(whole[:end]), func(r CVERecord, _ error) bool {
			hosts += r.Host
			return true
		})
		if complete := end == len(whole); complete != (err == nil) || complete && hosts != "ab" {
			t.Errorf("%q: read %q, %v", whole[:end], hosts, err)
		}
	}
}
