package plan

import "time"

// A wave of a live rollout is admitted in parts, so that a bad patch reaches
// few hosts before it shows.
const (
	// Batches is how many admissions a wave is spread over.
	Batches = 5
	// BatchFill is how long a batch may take to fill up.
	BatchFill = 30 * time.Second
	// BatchSettle is how long a live patch must have run before a sign of life
	// counts for it, if the wave does not soak for less.
	BatchSettle = time.Minute
)
