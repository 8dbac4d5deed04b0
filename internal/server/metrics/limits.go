package metrics

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"
)

// Limits of a response from Prometheus or Alertmanager. Exceeding one holds the rollout.
const (
	answersWithin = 10 * time.Second
	maxAnswer     = 64 << 20 // some hundred thousand hosts
	maxElement    = 1 << 20  // one series, alert or warning
	maxSeries     = 500_000
	maxAlerts     = 100_000
	maxWarnings   = 1000
)

// eachElement decodes a JSON array one element at a time, so memory use does not depend on how many
// small elements it has. data must be valid JSON; what names the elements in errors.
func eachElement[T any](data []byte, what string, limit int, visit func(T) error) error {
	dec := json.NewDecoder(bytes.NewReader(data))
	if first, err := dec.Token(); err != nil || first != json.Delim('[') {
		return fmt.Errorf("the response has no list of %s", what)
	}
	for n := 0; dec.More(); n++ {
		if n == limit {
			return fmt.Errorf("the response has more than %d %s", limit, what)
		}
		var raw json.RawMessage
		if err := dec.Decode(&raw); err != nil {
			return fmt.Errorf("cannot read the %s in the response: %w", what, err)
		}
		if len(raw) > maxElement {
			return fmt.Errorf("one of the %s in the response is larger than %d MiB", what, maxElement>>20)
		}
		var element T
		if err := json.Unmarshal(raw, &element); err != nil {
			return fmt.Errorf("cannot read the %s in the response: %w", what, err)
		}
		if err := visit(element); err != nil {
			return err
		}
	}
	return nil
}
