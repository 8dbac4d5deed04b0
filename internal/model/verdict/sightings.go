package verdict

import "math/bits"

// Sightings has one bit for each of the last eight looks at a symptom, the newest in the lowest.
type Sightings uint8

// maxEpisodes is how often a symptom may come and go within those looks.
const maxEpisodes = 3

// Add returns the sightings after one more look.
func (s Sightings) Add(seen bool) Sightings {
	if seen {
		return s<<1 | 1
	}
	return s << 1
}

// Now reports whether the last look has found the symptom.
func (s Sightings) Now() bool { return s&1 != 0 }

// Lasts reports whether the symptom counts: it was there twice in a row, or keeps coming back.
// One that has counted before ends only after two looks without it.
func (s Sightings) Lasts(counted bool) bool {
	const lastTwo = 0b11
	episodes := bits.OnesCount8(uint8(s &^ (s >> 1)))
	return s&lastTwo == lastTwo || s&lastTwo != 0 && (counted || episodes >= maxEpisodes)
}
